"""Reads frames: ``decode`` all in order, and ``seek`` from any on. ``cuts`` and ``bars`` inspect them on the way."""
