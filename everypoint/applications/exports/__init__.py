"""Tracks in the formats of other programs.

They are tables, scripts and text to paste, because whole project files depend on program versions that we cannot test.
"""
