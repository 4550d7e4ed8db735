"""OmniMotion: Wang et al., Tracking Everything Everywhere All at Once, ICCV 2023 (arXiv 2306.05422).

4.1  canonical volume, (sigma, c) = F(u)        model.CanonicalField, networks.GaborNet
4.2  bijections, x_j = T_j^-1(T_i(x_i))         bijection.NvpBijection
4.3  compositing, x_j = sum_k T_k a_k x_j^k     model.RayModel.trace, rays.weights_of, rays.composite
5.1  collecting input motion                    everypoint.correspondences.filter
5.2  flow loss L_flo, photometric loss L_pho    losses.flow, losses.photometric
     acceleration L_reg; their weighted sum     losses.acceleration; objectives.published, schedules
5.3  hard mining                                sampler.RaySampler
     visibility, by the opacity in front        model.RayModel.visibility

Each preset's losses stand in ``objectives``, and their formulas in ``losses``:

preset                  objective        L_flo           L_pho        L_reg         further terms
omnimotion              published        flow            photometric  acceleration  the auxiliary ones
omnimotion-lite         published        flow            photometric  -             the auxiliary ones
omnimotion-depth        with_depth_maps  point_distance  -            acceleration  depth_agreement, _prior, _range
omnimotion-fast, -raft
  first 60 %, last 5 %  fast_surface     robust_flow     -            -             training.on_tracks.depth_terms
  last 40 %             fast_field       -               photometric  -             on_surface
  last 5 %              fast_rays        robust_flow     -            acceleration  the auxiliary ones

The auxiliary terms are ``flow_difference``, ``depth_range`` and ``distortion``. To add a loss without editing these
files, see ``docs/change-omnimotion.md``. Presets are queried by ``inference.readout``, and those that learn from long
tracks by ``inference.confidence``.

``omnimotion-fast`` (``on_tracks``) has narrower networks and learns from long tracks instead of pairwise flows. Its
bijection first learns from points on a surface, and only then from rays. ``hashgrid`` and ``depth_variant`` are the two
thesis variants, and ``published`` reads the authors' checkpoints.
"""
