"""Everything that comes in from outside. It imports ``config`` and ``base``.

video/    finding, decoding and writing videos; LeRobot, HDF5 and WebDataset are in ``video/sources/archives/``
points/   tables of queries, and the labels of other programs
marks/    clicks, boxes and outlines of objects
assets/   downloads of weights and data sets
scenes/   rendered scenes with exact truth

Begin with the guide of ``video/``.
"""
