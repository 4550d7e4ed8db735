"""The tracker ``quick``. Five files explain it:

quick_and_best          the three steps and the lists of sources; the last step aligns points at full resolution
proposal                asks the ``sources/`` for candidates, in the key frames and in every frame
rating                  rates all of them with the networks
selection               has them decided, and asks DINOv2 for the points that are lost
../selection/decision   chooses one path, with its visibility and confidence

``preparation`` computes flows and features, ``focus`` limits them to where a few points need them, and ``video`` holds
the prepared frames. ``flow_chains`` and ``refinement/`` make the main candidate. ``between_keys`` measures the
candidates in the frames between key frames.

``tracker`` divides a long video into ``steps``, through which the ``sweeper`` takes the points. It keeps their
``query_looks`` and the ``memory`` of the sources, and hands both to each step as its ``past``.
"""
