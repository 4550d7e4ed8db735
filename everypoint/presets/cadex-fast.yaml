description: A small CaDeX++ that learns from long tracks, in minutes on any machine.
tracker: model
flow: {kind: dis, quality: lean, composed: 4}
features: {kind: resnet}
long_tracks: {}
model:
  kind: cadex
  plane_resolutions: [12, 48]
  plane_channels: 16
  time_grids: frames
  depth_scale: 0.5
  sampler: {pairs: 16, points: 128}
optimize:
  steps: 600
  per_frames: 32
  learning_rate: 1.0e-2
  depth_learning_rate: 3.0e-3
  gradient_clip: 10.0
  log_every: 100
  tensorboard: false
