"""Learns the appearance of points from their labels in one video, and finds them by it in every frame.

``examples`` chooses the frames and positions to learn from, ``network`` fits a heat map per point to them, and
``peaks`` searches the video. Begin with ``learner``, which does all three. :mod:`everypoint.trackers.fusion` then
chooses among the peaks and the tracker's positions.
"""
