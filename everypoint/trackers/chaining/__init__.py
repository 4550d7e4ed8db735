"""Multi-interval flow chaining (``intervals``), which gives the first tracks of ``quick`` and the long tracks."""
