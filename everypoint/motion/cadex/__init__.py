"""CaDeX++: Song et al., Track Everything Everywhere Fast and Robustly, ECCV 2024 (arXiv 2403.17931).

3.2  CaDeX++: local feature grids   features.Plane, features.FractionGrid, bijection.CadexBijection
     its non-linear coupling        monotone.MonotonePiecewiseLinear; faster forms in fused and loops
3.3  optimisation with depth prior  model.CadexModel, losses.depth_agreement, losses.depth_slopes
3.4  long-term semantics            everypoint.motion.inputs.sources.mutual, training.CadexTrainer

``cadex-fast`` uses this network, with smaller planes, but our sampler and losses on long tracks
(``everypoint.motion.training.on_tracks``). It needs no depth prior. ``published`` reads the authors' checkpoints.
"""
