description: OmniMotion as published. Needs a GPU and DINO.
tracker: model
faster: omnimotion-fast
flow: {kind: raft, iterations: 20, warm_start: true, gaps: all}
features: {kind: vit, model: dino-vits16}
matches: {chain: true}
model: {kind: field}
optimize:
  steps: 100000
  learning_rate: 1.0e-4
  decay: steps
  log_every: 100
