description: Tracks from cheap optical flow, checked by ResNet-18's features and placed by templates. Start with this one.
tracker: walk
flow: {kind: dis, quality: lean, composed: 4}
features: {kind: resnet, scale: 0.75}
semantic: {}
focus: true
