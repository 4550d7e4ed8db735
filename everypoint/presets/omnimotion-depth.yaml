description: OmniMotion with one depth per pixel, which starts from a depth prior, instead of a rendered volume.
tracker: model
faster: omnimotion-fast
flow: {kind: raft, iterations: 20, warm_start: true, gaps: all}
features: {kind: vit, model: dino-vits16}
depth: {kind: depth-anything}
matches: {chain: true, depth_mask: false}
model: {kind: pixels, sampler: {points: 150}}
optimize:
  steps: 100000
  learning_rate: 1.0e-4
  depth_learning_rate: 1.0e-3
  decay: steps
  log_every: 100
