"""PIPs++: the network, and tracking through long videos. Its training is in ``everypoint.pips_training``."""
