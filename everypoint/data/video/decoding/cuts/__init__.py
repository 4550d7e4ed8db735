"""Finds where shots begin. ``detector`` finds hard cuts and fades, and asks ``dissolves``; both use ``structure``."""
