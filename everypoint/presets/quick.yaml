description: Tracks from cheap optical flow, and a network only for points that the flow loses. Start with this one.
tracker: walk
flow: {kind: dis, quality: lean, composed: 4}
points: {precision: int8}
walk: {cycle_threshold: 4.0, boundary_radius: 4.0, slip_fall: 0.3, refuse_leaps: true}
readout: {companions: {every: 8}}
