"""Tables of points: our own, and the labels of other programs."""
