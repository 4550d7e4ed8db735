"""The page on which people look at tracks, click points and correct them, served on this machine only."""
