"""What ``quick`` does with chained tracks: local re-detection and least squares. See ``steps``."""
