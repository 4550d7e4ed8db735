"""Turns lists and tables into named clips. Begin with ``selection``."""
