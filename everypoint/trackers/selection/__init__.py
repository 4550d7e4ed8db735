"""The learned selection: several ``candidates`` per position, the ``cues`` for each, and a ``network`` that rates them.

``outline`` and ``direct`` each propose a candidate, and ``support`` adds cues.
``selector`` joins these, for ``quick``, ``best`` and the motion models.
``benchmarks/training/train_selection.py`` trains it.
"""
