"""Trained trackers. Presets name their modules ``tracker``.

Each is a function of frames and queries that ``function.py`` runs, like the trackers of other packages (``plugin.py``).
"""
