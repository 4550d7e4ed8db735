description: A small OmniMotion that learns from long tracks, in minutes on any machine.
tracker: model
flow: {kind: dis, quality: lean, composed: 4}
features: {kind: resnet}
long_tracks: {}
model:
  kind: field
  near: -1.0
  far: 1.0
  nvp: {hidden: 64, layers: 2, code_features: 64, affine: none}
  field: {hidden: 64, samples: 32}
  sampler: {pairs: 8, points: 16}
  losses: {colour: 1.0}
optimize:
  steps: 1300
  per_frames: 32
  learning_rate: 3.0e-3
  code_learning_rate: 3.0e-3
  field_learning_rate: 1.0e-2
  depth_learning_rate: 3.0e-3
  gradient_clip: 10.0
  log_every: 100
  tensorboard: false
