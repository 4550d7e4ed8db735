"""OmniMotion: Wang et al., Tracking Everything Everywhere All at Once, ICCV 2023 (arXiv 2306.05422).

Begin with ``method``, which has the field, the bijection, the rays and the objective in the paper's order.
The preset ``omnimotion`` builds these classes, and ``everypoint.motion.on_tracks`` extends them for the small presets.

``networks``, ``losses``      its layers, and the formulas of its terms
``training``, ``schedules``   one step, and the weights of the terms at each step
``sampler``, ``error_maps``   the batches, with the hard mining of section 5.3
``variants``                  the two thesis variants
``checkpoint``                converts the authors' tensors for these same modules

The input motion of section 5.1 comes from ``everypoint.correspondences.filter``. To add a loss without editing these
files, see ``docs/change-omnimotion.md``.
"""
