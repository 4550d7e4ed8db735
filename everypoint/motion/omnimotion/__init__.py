"""OmniMotion: Wang et al., Tracking Everything Everywhere All at Once, ICCV 2023 (arXiv 2306.05422).

4.1  canonical 3-D volume           model.CanonicalField, networks.GaborNet
4.2  3-D bijections                 bijection.NvpBijection
4.3  frame-to-frame motion          model.RayModel.trace, rays.weights_of, rays.composite
5.1  collecting input motion        everypoint.motion.inputs.match
5.2  loss functions                 losses, schedules, training.FieldTrainer.losses
5.3  hard mining                    sampler.RaySampler

``omnimotion-fast`` (``on_tracks``) has narrower networks and learns from long tracks instead of pairwise flows. Its
bijection first learns from points on a surface, and only then from rays. ``hashgrid`` and ``depth_variant`` are the two
thesis variants, and ``published`` reads the authors' checkpoints.
"""
