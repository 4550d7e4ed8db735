"""Temporal windows, for the motion models, their long tracks and the support points; see ``ranges``."""
