"""What models learn from: long tracks, sources of sparse matches, and depth priors."""
