"""Depth maps from a network or from files, with a mask of the reliable pixels. Each back-end is one file."""
