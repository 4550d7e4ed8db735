# The first steps of the published trainings, with the real networks and small batches: about two hours per clip on one
# core. The videos need annotations. RESULTS.md has the variants that have run to their end.
#   everypoint run videos --config benchmarks/short_trainings.yaml
results: results-short-trainings
frames: {max_frames: 12, resize: [256, 256]}
overrides:
  all: {optimize: {steps: 2000, score_every: 250}}
variants:
  raft-chained: {preset: chain, flow: {kind: raft, iterations: 20, warm_start: true, batch: 4, gaps: all}}
  short-omnimotion: # with the affine map and the mining of the authors' code
    preset: omnimotion
    model:
      nvp: {affine: large}
      field: {samples: 8}
      sampler: {pairs: 4, points: 32, mining: error-maps}
      losses: {ramp_steps: 100000}
    optimize: {steps: 750, log_every: 50}
  short-lite:
    preset: omnimotion-lite
    model: {nvp: {freeze_code: null}, field: {samples: 8}, sampler: {pairs: 4, points: 32}, losses: {ramp_steps: 100000}}
  short-depth:
    preset: omnimotion-depth
    depth: {kind: zoedepth, weights: zoedepth-nyu-kitti}
    model: {sampler: {pairs: 4, points: 64}, losses: {ramp_steps: 100000}}
  short-cadex:
    preset: cadex
    flow: {gaps: all}
    depth: {weights: zoedepth-nyu-kitti}
    model: {sampler: {pairs: 16, points: 128, long_points: 128}}
    optimize: {steps: 1500}
  short-nomatch:
    preset: cadex-nomatch
    flow: {gaps: all}
    depth: {weights: zoedepth-nyu-kitti}
    model: {sampler: {pairs: 16, points: 128}}
    optimize: {steps: 1500}
  # The depth losses of CaDeX++ are in metres. These weights suit a median depth of 16 m.
  cadex-weak-depth: {preset: short-cadex, model: {losses: {depth: 6, depth_prior: 0.06, depth_slope: 0.06}}}
  nomatch-weak-depth: {preset: short-nomatch, model: {losses: {depth: 6, depth_prior: 0.6}}}
  omnimotion-long-tracks:
    preset: omnimotion
    flow: {kind: dis, quality: lean, composed: 4}
    features: {kind: resnet}
    long_tracks: {}
    model: {sampler: {pairs: 4, points: 32}}
    optimize: {steps: 750, log_every: 50}
  cadex-long-tracks:
    preset: cadex
    flow: {kind: dis, quality: lean, composed: 4}
    features: {kind: resnet}
    depth: {weights: zoedepth-nyu-kitti}
    long_tracks: {}
    model: {sampler: {pairs: 16, points: 128}}
    optimize: {steps: 1500}
