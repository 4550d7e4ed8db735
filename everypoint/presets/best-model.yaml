description: A motion model that learns from RAFT and DINOv2, averaged with the tracks of best. Meant for a GPU.
tracker: model
flow: {kind: dis, quality: lean, composed: 4}
features: {kind: resnet}
long_tracks: {raft: {}, per_frame: 750}
semantic: {every: 2, cells: 1400}
model: {kind: lattice}
second_tracker: {}
optimize: {steps: 1000, per_frames: 32, depth_learning_rate: 3.0e-3, log_every: 100, tensorboard: false}
