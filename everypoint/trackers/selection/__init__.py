"""The learned selection: several ``candidates`` per position, the ``cues`` for each, and a ``network`` that rates them.

``outline`` and ``direct`` each propose a candidate, and ``support`` adds cues.
``selector`` joins these, for ``quick``, ``best`` and the motion models.
``train_selection.py`` and then ``train_quick.py`` in ``benchmarks/training/`` train it.
"""
