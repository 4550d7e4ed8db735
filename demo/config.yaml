# What `everypoint demo` runs: three presets on a real clip, and on a rendered scene with exact ground truth.
videos: demo/videos
results: demo/results
methods: [quick, omnimotion-fast, cadex-fast]
per_video:
  bikes: # a van hides a cyclist completely for about 20 frames
    frames: {start: 76, max_frames: 40}
    queries: {grid: 56}
overrides: # about a third of the presets' steps
  omnimotion-fast: {optimize: {steps: 160}}
  cadex-fast: {optimize: {steps: 200}}
report:
  title: everypoint demo
