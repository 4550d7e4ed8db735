description: As quick, with RAFT's flows over 2 and 4 frames and DINOv2's features in every frame. Much slower.
tracker: walk
flow: {kind: dis, composed: 4}
points: {flows: true}
looks: {kind: vit, model: dinov2-vits14}
semantic: {}
walk: {cycle_threshold: 4.0, boundary_radius: 4.0, slip_fall: 0.3, refuse_leaps: true}
readout: {companions: {every: 8}}
