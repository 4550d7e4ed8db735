"""Data of PIPs++: readers of PointOdyssey and CroHD, augmentation, and the export of clips and their reader.

Positions are (x, y) in index pixels (the first pixel's centre is 0). The random draws of a sample depend only on (seed,
index, epoch).
"""
