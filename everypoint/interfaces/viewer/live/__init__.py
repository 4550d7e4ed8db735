"""``everypoint live``: a ``session`` tracks the frames of ``sources``, for the ``server`` and the ``recorder``."""
