"""The report of a run, and the overlays. Begin with ``html``."""
