"""Reads YAML and text as people save them, and explains their mistakes."""
