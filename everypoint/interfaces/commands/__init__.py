"""The commands that exchange files with other programs. The formats themselves are in ``exports`` and ``points``."""
