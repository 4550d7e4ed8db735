"""Layers that several models share: chains of couplings, linear layers, depth maps, and the tensors of checkpoints."""
