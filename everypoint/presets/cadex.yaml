description: CaDeX++ as published, with a depth prior and long-range matches of DINOv2. Needs a GPU.
tracker: model
faster: cadex-fast
flow: {kind: raft, iterations: 20, warm_start: true, gaps: 16}
features: {kind: vit, model: dinov2-vits14, resize: omnitrackfast}
depth: {kind: zoedepth}
matches: {chain: true, appearance_threshold: 0.0}
sparse: {mutual: {}}
model: {kind: cadex, depth_scale: 0.3}
optimize:
  steps: 22000
  decay: steps
  log_every: 100
