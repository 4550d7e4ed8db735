"""The learned selection: several ``candidates`` per position, the ``cues`` for each, and a ``network`` that rates them.

``selector`` joins these, for ``quick``, ``best`` and the motion models. ``benchmarks/train_selection.py`` trains it.
"""
