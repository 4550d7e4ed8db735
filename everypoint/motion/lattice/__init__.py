"""Our own model, ``motion-model``: affine couplings that are read from lattices. It learns from long tracks alone."""
