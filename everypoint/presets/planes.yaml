description: Couplings on feature planes, fitted to RAFT's flows and corrected by them. motion-model is much faster.
tracker: model
flow: {kind: raft}
rival: {kind: raft, weights: raft-sintel, gaps: [8, 16, 32]}
walk: {cycle_threshold: 4.0, boundary_radius: 4.0, slip_fall: 0.3}
readout: {companions: {every: 4}}
model: {kind: planes, plane_resolutions: [16, 64], plane_channels: 8, time_channels: 8}
matches: {appearance_threshold: 0.3} # up to a fifth of the right matches have a similarity of RAFT's features below 0.5
optimize: {steps: 800}
