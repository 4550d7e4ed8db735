# All that `make results` measures. benchmarks/workflow/suites.py describes the keys, and tables.yaml shows the rows.

trackers:
  lucas-kanade: {preset: lucas-kanade}
  draft: {preset: draft}
  chain: {preset: chain}
  live: {preset: live}
  live-with-features: {preset: live, options: {features: {}}}
  quick: {preset: quick}
  motion-model: {preset: motion-model}
  cadex-fast: {preset: cadex-fast}
  omnimotion-fast: {preset: omnimotion-fast}
  brief-motion-model: {preset: motion-model, options: {optimize: {steps: 300}}}
  omnimotion-raft: {preset: omnimotion-raft}

suites:
  whole:
    clips: [&whole {source: whole, names: [india, judo, camel, bmx-trees], size: [256, 256]}]
    trackers: [lucas-kanade, draft, chain, live, live-with-features, quick, motion-model, cadex-fast, omnimotion-fast]
    scores: [tapvid, occlusions, confidence]
  short:
    clips:
      - &short
        source: short
        names:
          [bike-packing, car-roundabout, dance-twirl, dog, drift-chicane, goat, gold-fish, horsejump-high, kite-surf,
           libby, motocross-jump, soapbox]
    trackers: [lucas-kanade, draft, chain, live, quick]
    scores: [tapvid, confidence]
  robots:
    clips:
      - {source: robots, names: [bin-picking-0, bins-0, cubes-0, door-open-0, hammer-0, stack-0, stack-1, wrist-0]}
    trackers: [lucas-kanade, draft, live, quick]
    scores: [tapvid, motion, confidence]
  noisy-robots:
    clips: [{source: robots, names: [bin-picking-0, door-open-0, hammer-0], noise: 5, crf: 35}]
    trackers: [live, quick]
  long:
    clips: [{source: long, names: [kitchen, car, chessboard, box]}]
    trackers: [lucas-kanade, draft, live, quick]
    scores: [tapvid, returns]
  balls:
    clips: [{source: balls, names: [badminton-0, badminton-2, badminton-4, badminton-6, badminton-8, volleyball]}]
    trackers: [live, quick]
    scores: [things]
  rendered-balls:
    clips: [{source: rendered-balls, numbers: [900000, 900007]}]
    trackers: [quick]
    scores: [things]
  identical:
    clips: [{source: identical, numbers: [900000, 900011]}]
    trackers: [live, quick]
    scores: [things]
  easy:
    clips: [{source: easy, numbers: [0, 49]}]
    trackers: [draft, quick]
    scores: [exact]
  fields:
    clips:
      - source: domains
        names:
          [xray-pig1, drive, airway-real0, airway-real1, airway-real2, airway-real4, airway-real5, airway-real6,
           airway-real7]
    trackers: [draft, live, quick]
  badja:
    clips: [{source: badja, names: [bear, camel, cows, dog, dog-agility, horsejump-high, horsejump-low]}]
    trackers: [live, quick]
    scores: [joints, confidence]
  flies:
    clips: [{source: flies, names: [flies]}]
    trackers: [draft, quick]
    scores: [body_parts, confidence]
  speed:
    timing: true
    clips:
      - &timed {source: whole, names: [camel], frames: 16, size: [256, 256], points: 1, suffix: "-1"}
      - {<<: *timed, points: 25, suffix: "-25"}
      - {<<: *timed, points: 1000, suffix: "-1000"}
      - {<<: *timed, points: 25, size: [480, 854], suffix: "-480p"}
      - {<<: *timed, points: 25, size: [1080, 1920], suffix: "-1080p"}
    trackers: [lucas-kanade, draft, live, quick]
  raft:
    by_name: true
    clips: [*whole]
    trackers: [omnimotion-raft]

scripts:
  ablation: {command: accuracy/ablation.py, trackers: [quick]}
  waiting:
    command: speed/waiting.py
    timing: true
    trackers: [draft, live, quick, motion-model, cadex-fast, omnimotion-fast, omnimotion-raft]
    revision: 3
  gpu: {command: speed/gpu.py, timing: true, by_name: true}
  gpu-chain: {command: speed/gpu.py --parts whole-chain --minutes 600, timing: true, by_name: true}
  gpu-cadex: {command: speed/gpu.py --parts whole-cadex --minutes 600, timing: true, by_name: true}
  fits-taught: {command: accuracy/fits.py taught, trackers: [quick, motion-model], by_name: true}
  fits-subject: {command: accuracy/fits.py subject, by_name: true}
  cores: {command: speed/cores.py, trackers: [quick], timing: true, by_name: true}
  first-run: {command: speed/first_run.py demo, timing: true, trackers: [quick, cadex-fast, omnimotion-fast]}
  noise: {command: accuracy/gate.py --noise, by_name: true}
  seeds:
    command: accuracy/seeds.py --clips india judo camel bmx-trees
    trackers: [cadex-fast, omnimotion-fast]
    by_name: true
  seeds-shared: {command: accuracy/seeds.py --shared-tracks, trackers: [cadex-fast, omnimotion-fast], by_name: true}
  long-steps: {command: accuracy/long_videos.py steps, trackers: [quick], by_name: true}
  long-replay: {command: accuracy/long_videos.py replay, trackers: [quick], by_name: true}
  labels: {command: accuracy/labels.py, trackers: [draft, quick], revision: 3}
  cameras: {command: accuracy/geometry.py paths --colmap, by_name: true}
  camera-variants: {command: accuracy/geometry_sweep.py cameras --seed 2, by_name: true}
  objects: {command: accuracy/objects.py mask boxes --clips dance-twirl kite-surf libby car-roundabout, by_name: true}
  streaming: {command: speed/streaming.py 18000 --preset draft --only track, trackers: [draft], by_name: true}
  planning: {command: speed/scale.py 1000 10000, by_name: true}
  shards-planning: {command: speed/shards.py plan 1000 100000, by_name: true}
  shards-job: {command: speed/shards.py job 30, by_name: true}

# No script here measures these, so `make results` leaves their files as they are. RESULTS.md has their methods.
unrepeatable: [authors-omnimotion, authors-cadex, small-omnimotion]

# The clips of `make accuracy`. Without the built data, only the rendered scenes remain.
gate:
  - clips:
      - *whole
      - {<<: *short, frames: 16, size: [256, 256]}
      - {source: robots, names: [door-open-0, hammer-0]}
      - {source: scene, names: [two_planes, occluder, parallax, rotation, plain_wall]}
    trackers: [draft, chain, live, quick]
  - clips: [{source: long, names: [box]}]
    trackers: [draft, live, quick]
  - clips:
      - {source: short, names: [horsejump-high, libby, dance-twirl], frames: 12, size: [192, 192]}
      - {source: scene, names: [occluder]}
    trackers: [brief-motion-model]

# Rows are outdated when a tracker's tracks of these clips change.
probes:
  - clips: [{source: scene, names: [occluder]}]
  - clips: [{source: probe, names: [ball, long]}]
    trackers: [draft, live, quick]
