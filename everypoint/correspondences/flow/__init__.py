"""Optical flow. A method is a module here, see ``base.py``, and an option class in ``config/flow.py``."""
