"""The back end for a CPU. Begin with ``backend``.

``omnimotion``, ``cadex`` and ``lattice`` carry points through all couplings of their model in compiled loops. A few
points at a time pass through a whole network, so its layers stay in the processor's cache. torch.compile cannot do
that, and was twice as slow as plain torch here.
"""
