# OmniMotion's table on TAP-Vid-DAVIS at 256x256. It needs a GPU. See docs/experiments.md.
# docs/methods.md lists how our code differs from the authors'.
#   everypoint init --experiment omnimotion
#   everypoint init --experiment omnimotion --dataset tapvid-rgb-stacking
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
  raft-chained: {preset: chain, flow: {kind: raft, iterations: 20}, cycle_threshold: 48}
table:
  published:
    - source: Wang et al., ICCV 2023, table 1
      dataset: tapvid-davis
      videos: 30
      size: [256, 256]
      query_mode: strided
      rows: # AJ, delta avg, OA, TC
        RAFT, chained: [30.7, 46.6, 80.2, 0.93]
        RAFT, direct: [34.1, 48.9, 76.1, 9.83]
        TAP-Net: [38.4, 53.4, 81.4, 10.82]
        PIPs: [39.9, 56.0, 81.3, 1.78]
        Deformable Sprites: [20.6, 32.9, 69.7, 2.07]
        OmniMotion: [51.7, 67.5, 85.3, 0.74]
      recipes: {OmniMotion: omnimotion/full, "RAFT, chained": omnimotion/raft-chained}
    - source: Wang et al., ICCV 2023, table 1
      dataset: tapvid-rgb-stacking
      videos: 50
      size: [256, 256]
      query_mode: strided
      rows:
        RAFT, chained: [42.0, 56.4, 91.5, 0.18]
        RAFT, direct: [72.1, 85.1, 92.1, 1.04]
        TAP-Net: [61.3, 73.7, 91.5, 1.52]
        PIPs: [37.3, 50.6, 89.7, 0.84]
        OmniMotion: [77.5, 87.0, 93.5, 0.13]
      recipes: {OmniMotion: omnimotion/full, "RAFT, chained": omnimotion/raft-chained}
