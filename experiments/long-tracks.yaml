# The full-size networks of OmniMotion and CaDeX++, trained on long tracks instead of pairwise flows.
# In short trainings that was far more accurate. It needs a GPU. See docs/experiments.md.
#   everypoint init --experiment long-tracks
results: results-long-tracks
variants:
  omnimotion-long-tracks:
    preset: omnimotion
    flow: {kind: dis, quality: lean, composed: 4}
    features: {kind: resnet}
    long_tracks: {}
    optimize: {steps: 2000, per_frames: 32}
  cadex-long-tracks:
    preset: cadex
    flow: {kind: dis, quality: lean, composed: 4}
    features: {kind: resnet}
    depth: {kind: zoedepth, weights: zoedepth-nyu-kitti}
    long_tracks: {}
    optimize: {steps: 2000, per_frames: 32}
