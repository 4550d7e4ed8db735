# yaml-language-server: $schema=docs/config.schema.json
# The configuration of a run. Every key is optional, and these are the defaults. A misspelt key stops the
# run with a suggestion. Change options of presets under overrides; docs/config.md lists all of them.
# Made from the option models by `python -m everypoint config write`.

# Folder of videos: video files, and one folder of images per video. Or a list of clips, here or in a
# file, or a container such as a LeRobot folder (docs/clips.md). null: none.
videos: videos
# A data set to score: a name such as tapvid-davis, a TAP-Vid pickle, or the folder of BADJA,
# PointOdyssey, CroHD, Kubric, Dynamic Replica or EgoPoints (docs/evaluation.md).
dataset: null
# Folder in which results are written.
results: results
# Folder that keeps expensive results under their keys. Results folders, projects and colleagues can
# share it (docs/reruns.md). null: .store in the results.
store: null
# Presets and variants to run on every video. docs/methods.md compares them.
methods: [quick]
# Device of networks and optimisers. auto: a GPU if there is one, but on a cluster only for the jobs
# that would keep it busy.
device: auto
# Seed of every random draw.
seed: 0
# Fit every motion model with each of these seeds. null: once, with seed.
seeds: null
# Folder of downloaded weights and clips. null: $EVERYPOINT_ASSETS or your cache folder.
assets: null
# The image in which `snakemake --sdm apptainer` runs the jobs (docs/snakemake.md).
apptainer_image: null
# The versions of plug-ins, which a run derives from their code. To keep results after a harmless
# edit, copy this key from their run-options.json.
plugin_code: {}

# How lists of clips are read (docs/clips.md).
lists:
  # Template that makes a clip's path from its columns, such as 'videos/{video_id}.mp4'.
  path: null
  # Template of a clip's name, such as '{narration_id}'.
  name: null
  # The column with the start of a range. null: found by its name.
  start: null
  # The column with the end of a range. null: found by its name.
  end: null
  # Unit of the ranges. auto: by the names and values of their columns; ignore: whole videos.
  unit: auto

# How containers are read (docs/clips.md).
containers:
  # The cameras to track, by name or pattern: [top, 'wrist*']. null: all but those of depth.
  cameras: null
  # Turns the frames of HDF5 files upright. vertical: as LIBERO needs; both: by 180 degrees; null:
  # like none, with a warning if a file declares that it is upside down.
  flip: null
  # bgr: exchange red and blue in the frames of HDF5 files.
  colours: rgb

# Which frames are used, and at which size.
frames:
  # First frame to use; the video starts with frame 0.
  start: 0
  # Use at most this many frames. null: all.
  max_frames: null
  # Use every n-th frame.
  stride: 1
  # Begin at this second, or at a time such as 1:30; `start` then counts from there.
  start_time: null
  # End before this second. null: at the end.
  end_time: null
  # What gives photos their order and times, and joined files their gaps (docs/clips.md).
  clock: auto
  # The channel of a TIFF stack to track, from 0. null: the first, or all three colours.
  channel: null
  # The focal plane of a TIFF stack to track, from 0. null: the first.
  plane: null
  # Shrink frames whose longer side has more pixels than this. null: never.
  max_side: 854
  # Exact frame size [height, width] instead, such as [256, 256] as in TAP-Vid's paper. Trackers then
  # never see the original frames.
  resize: null
  # What happens at a cut. warn: tracks end there, with a warning; split: each shot becomes a video;
  # ignore: cuts are not searched.
  on_cut: warn
  # From 0 (every change is a cut) to 1 (none is).
  cut_threshold: 0.5

# Which points are tracked.
queries:
  # Track a regular grid with this many points along the longer side. null: 32, but no grid in a video
  # with ground truth.
  grid: null
  # If `grid`, `query_frame`, `refill`, `random` or `every` is set, videos with ground truth get these
  # points too. They are not scored.
  beside_truth: true
  # Frame in which the grid lies, counted among the used frames.
  query_frame: 0
  # auto: if the video has a mask or objects, only points inside them; ignore: all points.
  mask: auto
  # Start new points wherever a part of a frame has no visible one.
  refill: false
  # Number of points at which the grid stops to refill.
  max_points: 5000
  # Track this many random points in random frames, instead of the grid.
  random: 0
  # Share of the random points that are drawn from what moves. The others lie anywhere.
  moving: 0.0
  # Start a new grid every n frames. null: only one.
  every: null
  # Follow each point forwards through this many frames, including its own, and store only these.
  # Needs shards. null: through all frames.
  horizon: null

# Tracks of every pixel (docs/conventions.md).
dense:
  # Track every pixel of these frames, counted among the used frames, through the whole video: [0].
  # Each takes about half a byte per pixel and frame, or 4 to 5 with a motion model's depth. null:
  # none.
  frames: null
  # Motion models track the centre of each square of so many pixels. 8 is 64 times less work.
  cell: 1
  # Those of `methods` that do so. Null: all that can.
  methods: null

# How marked objects are segmented (docs/objects.md).
objects:
  # An asset's name, or a folder with a SAM 2.1 in the layout of transformers.
  weights: "sam2.1-tiny"
  # Side of the network's input in pixels. It shows a crop around the object.
  size: 448
  # Most frames from one key frame to the next. 1: segment every frame.
  max_gap: 8
  # Arithmetic of the network. auto: bfloat16 on a CPU that has it, except on Windows; else float32.
  precision: auto
  # Also write a soft matte per object, and an RGBA cut-out of all.
  cutouts: true
  # Also write the cut-out as videos with alpha: ProRes 4444 for editors, WebM for browsers.
  videos: []

# Cameras and depth (docs/geometry.md).
geometry:
  # Run the stage geometry; `--geometry` does the same.
  enabled: false
  # The focal length in pixels of the original frames. null: estimated. `measure.lens` overrides it.
  focal: null
  # A depth network or your own depth, such as {kind: zoedepth}. null: depth from parallax alone.
  depth: null
  # A depth network sees every n-th frame.
  depth_every: 24

# How paint follows its surface (docs/propagate.md).
paint:
  # Of each piece. planar: a homography; free: a smooth spline; auto: the stiffest that fits.
  warp: auto
  # Paint takes the shadows and highlights that fall on its surface.
  shading: true
  # Those of `methods` that propagate. Null: all that can.
  methods: null
  # What carries a mask. motion: the preset; sam2: SAM 2, which is more accurate; auto: SAM 2 if it is
  # available and the mask has up to 10 objects.
  mask_method: auto

# How tracks are compared with ground truth.
evaluate:
  # Queries of TAP-Vid. first: where a point is first visible; strided: every few frames.
  query_modes: [strided]
  # Frames between strided queries.
  query_stride: 5
  # auto: a data set's own queries and metrics, unless the two options above are changed. tapvid:
  # always those of TAP-Vid.
  protocol: auto

# How overlays are drawn.
overlay:
  # Draw the tracks on the videos.
  enabled: true
  # Draw at most this many tracks, chosen evenly.
  max_points: 1024
  # Length of the trails in frames. 0: none.
  trail: 12
  # Leave the motion of the camera out of the trails. Null: only in trails.mp4.
  stabilise: null
  # Longer side of the overlay videos in pixels, at most; the video is read again if the tracked
  # frames are smaller. Null: the tracked frames, doubled if they are small, up to 960 px.
  max_side: null

# Speeds, distances and angles (docs/measure.md).
measure:
  # Write measures.csv even if no other option here is changed.
  enabled: false
  # A known size: {points: [[10, 20], [410, 20]], lengths: [30], unit: cm}. null: the pixel size of a
  # microscope's TIFF, or else pixels.
  scale: null
  # Distortion to remove: {focal: [fx, fy], centre: [cx, cy], distortion: [k1, k2, p1, p2]}.
  lens: null
  # Frames per second at which slow motion or images were taken. null: the video's time stamps.
  capture_fps: null
  # Frames over which tracks are smoothed; odd.
  window: 9
  # Degree of the polynomial that is fitted to them.
  order: 3
  # Pairs of ids: [[nose, tail]].
  distances: []
  # Three ids, the vertex in the middle: [[a, b, c]].
  angles: []

# Also write tracks for other programs, see docs/export.md.
exports: []

# Contents of the report.
report:
  # Heading of the report.
  title: everypoint
  # Megabytes of the page that one video may take. Longer ones show fewer frames per second.
  max_video_mb: 20.0

# The table of an experiment (docs/experiments.md).
table:
  # The folder in `report/experiments` for the table and figures. Null: a new one per experiment.
  name: null
  # The method that the others are compared with. null: the first.
  baseline: null
  # What tables and figures call each method: {no-colour: w/o colour loss}. CSV files keep the key.
  display_names: {}
  # Figures of papers, with source and protocol. They are shown if the run has that protocol.
  published: []

# The figures of an experiment (docs/experiments.md).
figures:
  # The videos whose trails, pseudo-depth and canonical space are drawn. null: the first three.
  videos: null
  # Frames per row of these pictures, evenly spaced from the first to the last.
  frames: 3
  # Width of each figure in inches. Use 6.9 to span both columns of a paper.
  width: 3.3

# How work is split into jobs, and the resources each job requests (docs/slurm.md).
jobs:
  # Flows and features are computed in jobs of about this many minutes on a GPU. If you change it,
  # they are computed again.
  minutes: 10.0
  # Speed of your machines relative to a Xeon at 2 GHz. 2: jobs request half of the time.
  speed: 1.0
  # Factor on the memory that jobs request.
  memory: 1.0
  # Jobs that share one GPU. Under SLURM, so many fits or shards are submitted as one job. On one
  # machine, also start Snakemake with --resources gpu=N, where N is this number times your GPUs.
  per_gpu: 1
  # On a cluster, successive jobs of a video that need no GPU share a submission if one core takes
  # less than this for all of them. 0: every job has its own.
  group_minutes: 10.0
  # Store the frames of a video if they take at most this many megabytes. Longer videos are decoded
  # again whenever they are needed, unless a preset needs all frames at once.
  frames_mb: 500.0

# Many clips per job, for data sets (docs/datasets.md).
shards:
  # Clips per job, such as 200. null: no shards; every video has its jobs and folder.
  size: null
  # Refuse a run that would delete the tracks of more clips than this, because they are missing.
  max_removed: 100
  # Try failed clips again, although their files have not changed.
  retry_failed: false
  # The report shows this many random clips, and as many of the least confident ones.
  overlays: 6

# Changed options of presets, by preset or for all: {omnimotion: {optimize: {steps: 500}}}.
overrides: {}
# Changed presets under names of your own: {short: {preset: cadex-fast, optimize: {steps: 300}}}.
# Without the key methods, all of them run.
variants: {}
# Changed methods, seed, frames, queries and measure per video: {clip: {frames: {start: 10}}}.
per_video: {}
