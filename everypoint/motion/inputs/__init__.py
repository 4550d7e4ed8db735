"""What models learn from: long tracks, tables of matches, their sources, and depth priors."""
