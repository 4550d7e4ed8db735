"""Finds videos and names them. Begin with ``discover``; ``archives/`` reads LeRobot, HDF5 and WebDataset."""
