"""What ``quick`` and ``best`` do with chained tracks: local re-detection and least squares. See ``steps``."""
