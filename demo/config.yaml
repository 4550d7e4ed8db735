# What `make demo` runs: a real clip by three presets with their full schedules, and a rendered scene with exact ground truth.
videos: demo/videos
results: demo/results
methods: [quick, omnimotion-fast, cadex-fast]
per_video:
  bikes: # a walker passes behind a bollard and in front of a bicycle; the points start on all three
    frames: {start: 187, max_frames: 32}
    queries: {query_frame: 1, refill: true}
  occluder: {methods: [quick]}
queries:
  grid: 36
report:
  title: everypoint demo
