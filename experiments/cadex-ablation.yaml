# CaDeX++ without its depth prior, and without long-range matches. It needs a GPU. See docs/experiments.md.
# The paper's ablation covers a subset of the videos, so its figures cannot stand beside these.
#   everypoint init --experiment cadex-ablation
dataset: tapvid-davis
videos: null
results: results-cadex
frames: {resize: [480, 854]}
overlay: {enabled: false}
variants:
  full: # as in cadex.yaml, with which it shares its fits
    preset: cadex
    features: {kind: vit, model: dino-vits16, resize: omnimotion}
    optimize: {steps: 22000, roll_back: false}
  no-depth: {preset: full, depth: null}
  no-long-range: {preset: full, sparse: {mutual: null}}
