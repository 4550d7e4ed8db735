description: Tracks from cheap optical flow, checked by ResNet-18's features and placed by templates. Start with this one.
tracker: walk
flow: {kind: dis, quality: lean, composed: 4}
features: {kind: resnet, scale: 0.75}
semantic: {}
focus: true
walk: {cycle_threshold: 4.0, boundary_radius: 4.0, slip_fall: 0.3, refuse_leaps: true}
readout: {companions: {every: 8}}
