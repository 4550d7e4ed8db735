description: As quick, with RAFT's direct matches from a few anchor frames, and a finer search with DINOv2. A few times slower.
tracker: walk
flow: {kind: dis, quality: lean, composed: 4}
features: {kind: resnet, scale: 0.75}
semantic: {every: 2, cells: 1400}
direct: {}
focus: true
walk: {cycle_threshold: 4.0, boundary_radius: 4.0, slip_fall: 0.3, refuse_leaps: true}
readout: {companions: {every: 8}}
