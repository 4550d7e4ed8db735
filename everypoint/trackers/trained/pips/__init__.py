"""PIPs++: the network, tracking through long videos, training and data."""
