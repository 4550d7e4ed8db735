"""OmniMotion: Wang et al., Tracking Everything Everywhere All at Once, ICCV 2023 (arXiv 2306.05422).

4.1  canonical volume, (sigma, c) = F(u)        model.CanonicalField, networks.GaborNet
4.2  bijections, x_j = T_j^-1(T_i(x_i))         bijection.NvpBijection
4.3  compositing, x_j = sum_k T_k a_k x_j^k     model.RayModel.trace, rays.weights_of, rays.composite
5.1  collecting input motion                    everypoint.correspondences.filter
5.2  flow loss L_flo, photometric loss L_pho    losses.flow, losses.colour
     acceleration L_reg; their weighted sum     losses.acceleration; training.FieldTrainer.losses, schedules
5.3  hard mining                                sampler.RaySampler
     visibility, by the opacity in front        model.RayModel.visibility

``losses.point_distance``, ``depth_agreement`` and ``depth_prior`` are not in the paper. Presets are queried by
``inference.readout``, and ``omnimotion-fast`` by ``inference.confidence``.

``omnimotion-fast`` (``on_tracks``) has narrower networks and learns from long tracks instead of pairwise flows. Its
bijection first learns from points on a surface, and only then from rays. ``hashgrid`` and ``depth_variant`` are the two
thesis variants, and ``published`` reads the authors' checkpoints.
"""
