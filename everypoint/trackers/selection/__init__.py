"""The learned selection: several ``candidates`` per position, the ``cues`` for each, and a ``network`` that rates them.

``outline`` and ``direct`` each propose a candidate, and ``support`` adds cues.
``decision`` turns the ratings into tracks. ``../quick/selection`` joins all these, for ``quick``, the motion
models and the geometry.
``training/train_selection.py`` trains it.
"""
