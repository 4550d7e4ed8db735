# CaDeX++'s result on TAP-Vid-DAVIS. It needs a GPU. See docs/experiments.md.
# docs/methods.md lists how our code differs from the authors'.
#   everypoint init --experiment cadex
dataset: tapvid-davis
videos: null
results: results-cadex
frames: {resize: [480, 854]} # the only size that the authors' code accepts
overlay: {enabled: false}
variants:
  full: # the authors' default configuration, whose filter compares DINO's features
    preset: cadex
    features: {kind: vit, model: dino-vits16, resize: omnimotion}
    optimize: {steps: 22000, roll_back: false}
table:
  published:
    - source: Song et al., ECCV 2024
      dataset: tapvid-davis
      videos: 30
      size: [480, 854]
      query_mode: strided
      rows: # AJ, delta avg, OA, TC
        CaDeX++: [59.4, 77.4, 85.9, 0.68]
      recipes: {CaDeX++: cadex/full}
