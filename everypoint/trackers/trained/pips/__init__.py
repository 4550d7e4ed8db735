"""PIPs++: the network, and tracking through long videos. Its training is in ``pipeline/pips_training``."""
