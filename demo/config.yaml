# What `make demo` runs: three presets, on a real clip and on a rendered scene with exact ground truth.
videos: demo/videos
results: demo/results
methods: [quick, omnimotion-fast, cadex-fast]
per_video:
  bikes: # a van hides a cyclist completely for about 20 frames
    frames: {start: 76, max_frames: 45}
queries:
  grid: 56
overrides: # the usual steps per frame; the presets would fit the scene's 10 frames for as long as 32
  omnimotion-fast: {optimize: {steps: 406, per_frames: 10}}
  cadex-fast: {optimize: {steps: 188, per_frames: 10}}
paint:
  methods: [cadex-fast]
report:
  title: everypoint demo
