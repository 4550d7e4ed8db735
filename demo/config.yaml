# What `make demo` runs: a real clip and a rendered scene with exact ground truth, by three presets, on two CPU cores.
videos: demo/videos
results: demo/results
methods: [quick, omnimotion-fast, cadex-fast]
overrides: # these clips have less than half of the 32 frames that the schedules are made for
  omnimotion-fast: {optimize: {steps: 450}}
  cadex-fast: {optimize: {steps: 250}}
per_video:
  bikes: # part of a shot; its last frame shows all that a walker hides before
    frames: {start: 189, stride: 2, max_frames: 14}
    queries: {query_frame: 13}
queries:
  grid: 28
report:
  title: everypoint demo
