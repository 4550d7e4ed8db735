"""What only training on long tracks needs. It is our own method, and minimises neither paper's objective.

preset                  model             trainer
motion-model            ``lattice``       ``training``
cadex-fast              ``cadex``         ``training``
omnimotion-fast, -raft  ``omnimotion``    ``field_training``, with ``field_objective`` and ``mining``

``training`` has the losses that all share. ``sampler`` draws their matches, ``surface`` holds the depths while they
learn, and ``camera`` compensates the camera's motion. ``field`` gives OmniMotion a grid of opacities.
"""
