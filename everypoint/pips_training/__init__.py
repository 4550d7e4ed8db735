"""The data, training and tests of PIPs++. Begin with ``train``; the network is in ``trackers/trained/pips``."""
