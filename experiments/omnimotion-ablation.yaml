# OmniMotion's ablations. They share the flows and the full model with omnimotion.yaml. See docs/experiments.md.
#   everypoint init --experiment omnimotion-ablation
dataset: tapvid-davis
videos: null
results: results-omnimotion
frames: {resize: [256, 256]}
overlay: {enabled: false}
variants:
  full: # the steps of the paper, and the settings of its released DAVIS checkpoints
    preset: omnimotion
    matches: {filter_neighbours: false, count_maps: until-mining}
    model: {near: -0.5, far: 0.5, nvp: {affine: none}, sampler: {mining: error-maps}, losses: {ramp_steps: 100000}}
    optimize: {steps: 200000, roll_back: false}
  no-flow-loss: {preset: full, model: {losses: {flow: 0, flow_difference: 0}}}
  no-photometric: {preset: full, model: {losses: {colour: 0}}}
  uniform-sampling: {preset: full, model: {sampler: {hard_share: 0}}}
  samples-8: {preset: full, model: {field: {samples: 8}}}
  samples-16: {preset: full, model: {field: {samples: 16}}}
table:
  published:
    - source: Wang et al., ICCV 2023, ablations in the paper and its supplement
      dataset: tapvid-davis
      videos: 30
      size: [256, 256]
      query_mode: strided
      rows: # AJ, delta avg, OA, TC
        full: [51.7, 67.5, 85.3, 0.74]
        no-flow-loss: [23.9, 37.3, 70.8, 1.75]
        no-photometric: [42.3, 58.3, 84.1, 0.83]
        uniform-sampling: [47.8, 61.8, 83.6, 0.88]
        samples-8: [48.1, 63.5, 84.6, 0.75]
        samples-16: [49.7, 65.0, 85.6, 0.84]
      recipes:
        full: omnimotion-ablation/full
        no-flow-loss: omnimotion-ablation/no-flow-loss
        no-photometric: omnimotion-ablation/no-photometric
        uniform-sampling: omnimotion-ablation/uniform-sampling
        samples-8: omnimotion-ablation/samples-8
        samples-16: omnimotion-ablation/samples-16
