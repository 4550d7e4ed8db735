"""Writes videos with their times and sound. Begin with ``encode``."""
