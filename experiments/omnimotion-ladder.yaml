# From OmniMotion as published to omnimotion-fast, one change per rung. The videos need annotations.
# Fits are far shorter than the paper's, so that a CPU suffices. benchmarks/RESULTS.md has the table.
#   everypoint init --experiment omnimotion-ladder
results: results-ladder
frames: {max_frames: 12, resize: [256, 256]}
overlay: {enabled: false}
overrides:
  all: {optimize: {steps: 250}}
variants:
  raft-chained: {preset: chain, flow: {kind: raft, iterations: 8, warm_start: true, batch: 4, gaps: all}}
  paper:
    preset: omnimotion
    flow: {kind: raft, iterations: 8, warm_start: true, batch: 4}
    model: {near: -1.0, far: 1.0, field: {samples: 8}, sampler: {points: 16}}
  small-networks:
    preset: paper
    model: {nvp: {hidden: 64, layers: 2, code_features: 64, affine: none}, field: {hidden: 64}}
  learning-rates:
    preset: small-networks
    optimize: {learning_rate: 3.0e-3, code_learning_rate: 3.0e-3, field_learning_rate: 1.0e-2, gradient_clip: 10, decay: cosine}
  surface-losses: # on long tracks from the same flows; this also brings their sampler and their visibility
    preset: learning-rates
    long_tracks: {}
    semantic: null
    model: {field: {samples: 32}, losses: {colour: 1}}
    optimize: {depth_learning_rate: 3.0e-3, compensate_camera: false, depth_from_tracks: false}
  camera: {preset: surface-losses, optimize: {compensate_camera: true}}
  first-depth: {preset: camera, optimize: {depth_from_tracks: true}}
  resnet: {preset: first-depth, long_tracks: {features: {kind: resnet}}, semantic: {}} # DINO keeps the filter
  stable: # the codes' norms and the couplings' axes are fixed, and batches are larger
    preset: resnet
    model: {nvp: {code_length: 2.0, axes: cyclic}, sampler: {points: 64}}
    optimize: {learning_rate: 5.0e-3, code_learning_rate: 5.0e-3, log_every: 50}
  dis-resnet: {preset: omnimotion-fast} # DIS in place of RAFT and the filter
