# What `everypoint demo --all` runs: three presets with their full schedules on both videos, with objects, paint and cameras.
videos: demo/videos
results: demo/results
methods: [quick, omnimotion-fast, cadex-fast]
per_video:
  bikes: # a van hides a cyclist completely for about 20 frames
    frames: {start: 76, max_frames: 45}
    queries: {grid: 56}
geometry:
  enabled: true
paint:
  methods: [cadex-fast]
report:
  title: everypoint demo
