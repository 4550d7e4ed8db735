"""Three checks of the flows from which long tracks are chained. ``evidence`` applies them."""
