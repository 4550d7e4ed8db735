# The comparisons of `accuracy/fits.py`. All fit whole clips of TAP-Vid-DAVIS at 256x256.

comparisons:
  taught:
    clips: [india, judo, camel, bmx-trees]
    methods: [quick, untaught, taught, taught-refined]
  papers:
    clips: [india, judo, camel, bmx-trees]
    methods: [chained-raft, quick, checkpoints, cadex]
  schedules:
    clips: [judo]
    methods: [chained-raft, short, short-subject, short-quick, short-both, short-both-hot]
  theses:
    clips: [judo]
    methods: [lite-10000, depth-10000]
  subject:
    clips: [judo]
    methods: [small-chained, small, small-subject]
    seeds: [0, 1, 2]

overrides:
  omnimotion: &dino {features: {weights: timm-dino-vits16}} # timm's copy of the authors' weights, which has a hash
  omnimotion-lite: *dino
  omnimotion-depth: {<<: *dino, depth: {kind: zoedepth, weights: zoedepth-nyu-kitti}}
  cadex: {depth: {weights: zoedepth-nyu-kitti}}

variants:
  # Without `refine`, the tracks are the model's own positions.
  untaught: {preset: motion-model, refine: false, optimize: {steps: 1200}, long_tracks: {losses: {occlusion: 1}}}
  taught: {preset: untaught, source: quick}
  taught-refined: {preset: motion-model, source: quick}

  chained-raft: {preset: chain, flow: {kind: raft, iterations: 20, warm_start: true, gaps: all}}

  # The options of the authors' released checkpoints for DAVIS, with a tenth of their steps.
  checkpoints:
    preset: omnimotion
    matches: {filter_neighbours: false, count_maps: until-mining, per_pair: 65536, budget_mb: 1500}
    model: {near: -0.5, far: 0.5, nvp: {affine: none}, sampler: {mining: error-maps}}
    optimize: {steps: 10000}

  short:
    preset: omnimotion
    matches: {filter_neighbours: false}
    model: {near: -0.5, far: 0.5, nvp: {affine: none}}
    optimize:
      steps: 5000
      decay: cosine
      learning_rate: 5.0e-4
      field_learning_rate: 1.0e-3
      gradient_clip: 10
      compile: always
  short-subject: {preset: short, optimize: {subject_share: 0.5}}
  short-quick: {preset: short, sparse: &quick {quick: {}, appearance_threshold: null}}
  short-both: {preset: short-subject, sparse: *quick}
  short-both-hot: {preset: short-both, optimize: {learning_rate: 1.5e-3, field_learning_rate: 3.0e-3}}

  lite-10000: {preset: omnimotion-lite, optimize: {steps: 10000}}
  depth-10000: {preset: omnimotion-depth, optimize: {steps: 10000}}

  # The paper's objective, filter and sampler, with networks that a CPU can train.
  small-chained: {preset: chained-raft, flow: {iterations: 8}}
  small:
    preset: omnimotion
    flow: {iterations: 8}
    model:
      near: -0.5
      far: 0.5
      nvp: {hidden: 64, layers: 2, code_features: 64, affine: none}
      field: {hidden: 32, samples: 8}
      sampler: {points: 64}
    optimize:
      steps: 2000
      decay: cosine
      learning_rate: 2.0e-3
      code_learning_rate: 2.0e-3
      field_learning_rate: 3.0e-3
      gradient_clip: 10
  small-subject: {preset: small, optimize: {subject_share: 0.5}}
