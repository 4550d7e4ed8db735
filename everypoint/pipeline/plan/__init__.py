"""Which jobs a configuration needs, in what order, and what they cost. Plain and quick: no torch, no decoding."""
