description: A small OmniMotion that learns from long tracks, in minutes on any machine.
tracker: model
flow: {kind: dis, quality: lean, composed: 4}
features: {kind: resnet}
long_tracks: {}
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
