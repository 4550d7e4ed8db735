"""What only training on long tracks needs. It is our own method, and minimises neither paper's objective.

preset                  model             trainer
motion-model            ``lattice``       ``training.on_tracks``
cadex-fast              ``cadex``         ``training.on_tracks``
omnimotion-fast, -raft  ``omnimotion``    ``field_training``, with ``field_objective`` and ``mining``

The losses that all share are in :mod:`everypoint.motion.training.on_tracks`, whose trainer plug-ins extend. ``sampler``
draws their matches, ``surface`` holds the depths while they learn, and ``camera`` compensates the camera's motion.
``field`` gives OmniMotion a grid of opacities.
"""
