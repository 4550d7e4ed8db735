description: Our fastest motion model, on any machine. It also estimates where occluded points are.
tracker: model
flow: {kind: dis, quality: lean, composed: 4}
features: {kind: resnet}
long_tracks: {}
model: {kind: lattice}
optimize: {steps: 400, per_frames: 32, depth_learning_rate: 3.0e-3, log_every: 100, tensorboard: false}
refine: true
