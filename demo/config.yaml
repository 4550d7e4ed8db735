# What `make demo` runs: a real clip and a rendered scene with exact ground truth, by three presets, on two CPU cores.
videos: demo/videos
results: demo/results
methods: [quick, omnimotion-fast, cadex-fast]
per_video:
  bikes: # part of a shot; its last frame shows all that a walker hides before
    frames: {start: 189, stride: 2, max_frames: 14}
    queries: {query_frame: 13}
queries:
  grid: 28
report:
  title: everypoint demo
