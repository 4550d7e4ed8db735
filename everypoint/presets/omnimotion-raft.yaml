description: A small OmniMotion that learns from RAFT's flows, checked by cycle consistency and DINOv2.
tracker: model
flow: {kind: raft, iterations: 5, converged_px: 8, warm_start: true, refine: true, precision: auto}
features: {kind: vit, model: dinov2-vits14, short_side: 336}
long_tracks: {features: {kind: resnet}}
model:
  kind: field
  near: -1.0
  far: 1.0
  nvp: {hidden: 64, layers: 2, code_features: 64, code_length: 2.0, affine: none, axes: cyclic}
  field: {hidden: 64, samples: 32}
  sampler: {pairs: 8, points: 64}
  losses: {colour: 1.0}
optimize:
  steps: 500
  per_frames: 32
  learning_rate: 5.0e-3
  code_learning_rate: 5.0e-3
  field_learning_rate: 1.0e-2
  depth_learning_rate: 3.0e-3
  gradient_clip: 10.0
  log_every: 50
  tensorboard: false
