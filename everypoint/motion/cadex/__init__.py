"""CaDeX++: Song et al., Track Everything Everywhere Fast and Robustly, ECCV 2024 (arXiv 2403.17931).

3.2  local feature grids                        features.Plane, features.FractionGrid, bijection.CadexBijection
     the piecewise-linear coupling              monotone.piecewise_linear; compiled for a CPU in loops
3.3  lifting a pixel by its depth map D_i       model.CadexModel
     depth consistency, |z_j - D_j(p_j)|        losses.depth_agreement
     regularisation, |grad D - grad D_prior|    losses.depth_slopes
3.4  long-term matches, |p_j - p_j'|            everypoint.supervision.sources.mutual, losses.match_distance
     their sum; visibility by the depth map     training.CadexTrainer; model.CadexModel.visibility

Presets are queried by ``inference.readout``, and ``cadex-fast`` by ``inference.confidence``.
``cadex-fast`` uses this network, with smaller planes, but our sampler and losses on long tracks
(``everypoint.motion.training.on_tracks``). It needs no depth prior. ``published`` reads the authors' checkpoints.
"""
