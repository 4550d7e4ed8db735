description: CaDeX++ without long-range matches. Needs a GPU.
tracker: model
faster: cadex-fast
flow: {kind: raft, iterations: 20, warm_start: true, gaps: 16}
features: {kind: vit, model: dinov2-vits14, resize: omnitrackfast}
depth: {kind: zoedepth}
matches: {chain: true, appearance_threshold: 0.0}
model:
  kind: cadex
  depth_scale: 0.3
  losses: {depth_prior: 10.0, depth_slope: 0.0, long_range: 0.0, least_depth: 0.0}
optimize:
  steps: 22000
  decay: steps
  log_every: 100
