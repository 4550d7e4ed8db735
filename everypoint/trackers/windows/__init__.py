"""Temporal windows, for trackers and models alike.

``ranges`` divides a video, and ``tracker`` passes points on. The sweeps from their queries choose their ``entries``,
and join their tracks in ``merging``.
"""
