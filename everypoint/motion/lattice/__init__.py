"""Our own model, the preset ``motion-model``: affine couplings that are read from lattices instead of networks.

``model`` has the plain form, and ``loops`` the compiled one that trains on a CPU. It learns from long tracks alone.
"""
