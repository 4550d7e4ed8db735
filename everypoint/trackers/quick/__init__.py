"""The trackers ``quick`` and ``best``. Begin with ``quick_and_best``, which lists the steps and ``sources/``.

``preparation`` computes flows and features, and ``focus`` limits them to where a few points need them.
``flow_chains`` and ``refinement/`` track through the key frames, and ``between_keys`` through the other frames.
``every_frame`` repeats the selection for small and fast things.
"""
