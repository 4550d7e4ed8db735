description: A faster OmniMotion with smaller networks and without the smoothness loss.
tracker: model
faster: omnimotion-fast
flow: {kind: raft, iterations: 20, warm_start: true, gaps: all}
features: {kind: vit, model: dino-vits16}
matches: {chain: true}
model:
  kind: field
  nvp: {layers: 2, code: hash, freeze_code: 0.4}
  field: {hidden: 256, encoding: periodic-63, damp_waves: true}
  sampler: {hard_share: 1.0}
  losses: {acceleration: 0.0}
optimize:
  steps: 100000
  learning_rate: 1.0e-4
  decay: steps
  log_every: 100
