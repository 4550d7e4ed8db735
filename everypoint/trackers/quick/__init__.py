"""The tracker ``quick``. Five files explain it:

tracker                 divides a video into ``steps``; a short video is a single one
step_tracker            proposes, selects and refines in one step, and decides which points are easy
rating                  rates the candidates of the ``sources/`` with the networks
selection               has them decided, and asks DINOv2 for the points that are lost
../selection/decision   chooses one path, with its visibility and confidence

``preparation`` computes flows and features, ``focus`` limits them to where the points need them, and ``video`` holds
the prepared frames with their ``support_points``. ``between_keys`` measures the candidates in the frames between key
frames, and ``proposal`` adds those of the sources that read every frame.

Points begin each step with their ``past``: their ``query_appearance``, and the ``memory`` of the sources. The
``sweeper`` carries it from step to step, and template alignment gives the points a ``head_start`` there.
"""
