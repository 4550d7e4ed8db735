"""CaDeX++: Song et al., Track Everything Everywhere Fast and Robustly, ECCV 2024 (arXiv 2403.17931).

Begin with ``method``, which has the bijection, the lifting by depth maps and the objective in the paper's order.
The preset ``cadex`` builds these classes, and ``everypoint.motion.on_tracks`` extends them for ``cadex-fast``.

``networks``, ``losses``   its layers, and the formulas of its terms
``training``, ``sampler``  one step with the weights of its terms, and the batches
``checkpoint``             converts the authors' tensors for these same modules

The long-range matches of section 3.4 come from ``everypoint.supervision.sources.mutual``.
"""
