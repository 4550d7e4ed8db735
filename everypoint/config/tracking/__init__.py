"""Options of the parts of our own trackers."""
