"""Temporal windows: ``ranges`` divides a video, and ``tracker`` passes points on, for trackers and models alike."""
