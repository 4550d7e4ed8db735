"""Sources of sparse matches: trained trackers, files and mutual nearest neighbours. Begin with ``base``."""
