# Training of PIPs++: `snakemake -s pips_training/Snakefile TARGET`. Every key is optional; the values
# below are the defaults. Made from the option models by `python -m everypoint config write`.

# Output folder of trainings and tests.
folder: pips
# Device of trainings and tests.
device: auto
# Seed of every random draw.
seed: 0
# Folder of downloaded weights and data sets. Null: $EVERYPOINT_ASSETS or the user's cache.
assets: null

# Target export: write training clips of PointOdyssey.
export:
  # Folder of PointOdyssey, with its subfolders train, val and test. Null: nothing is exported.
  root: null
  # Output folder. Each export gets a subfolder NAME_S_N_HxW.
  folder: pod_export
  # Name of the export.
  name: aa
  # Split that is exported.
  split: train
  # Frames per clip (S).
  frames: 36
  # Tracks per clip (N).
  points: 128
  # [height, width] of a clip.
  size: [256, 384]
  # [height, width] of the frames before random scaling and cropping; at least 16 more than size.
  resize: [432, 560]
  # Strides between the source frames of a clip. Each gives its own clips.
  strides: [1, 2, 4]
  # Source frames between the starts of two clips.
  step: 2
  # Augment colours, direction of time, scale and position; erase patches.
  augment: true
  # Require N good tracks per clip. False: require half of them and pad with zeros.
  require_full: true
  # Reproduce defects of the published export that change its figures (positions, validity, repeated
  # tracks).
  compat: false
  # Number of jobs that share the export. Null: derived from jobs.minutes.
  shards: null

# Target train: the published training, part one, on exported clips.
train:
  # Part of the run's name.
  name: aa03
  # clips: exported clips; odyssey: PointOdyssey itself.
  data: clips
  # Folder of the clips or of PointOdyssey. Null: the export's folder, or export.root.
  source: null
  # Folder with clips of the split val. Null: no validation on clips; with data odyssey, the split val
  # of source.
  validation: null
  # Number of validation clips, always the same ones.
  validation_clips: 16
  # Initial weights: an asset's name, a path, or train for the model of the target train. Null:
  # random.
  weights: null
  # Optimiser steps.
  steps: 200000
  # Clips per step, over all processes.
  batch: 4
  frames: 36
  points: 128
  size: [256, 384]
  # odyssey: strides between the source frames of a clip.
  strides: [1, 2]
  # Refinement iterations in training; validation uses twice as many.
  iterations: 6
  # Peak learning rate of AdamW.
  learning_rate: 0.0005
  # Weight decay of AdamW.
  weight_decay: 1e-06
  # One linear cycle of the learning rate over all steps. False: constant.
  schedule: true
  # Largest gradient norm. 0: no limit.
  clip: 5.0
  # Batches whose gradients are summed for one step.
  accumulate: 1
  # Augment colours, and transpose half of the batches.
  augment: true
  # Data type of the convolutions.
  precision: float32
  # Steps between validations.
  validate_every: 100
  # Steps between pictures in TensorBoard.
  log_every: 1000
  # Seconds between checkpoints.
  checkpoint_seconds: 600.0
  # Processes that read clips, per training process.
  workers: 6
  # Training processes per machine. Each uses one GPU, if there is one.
  processes: 1
  # Machines, within one SLURM job of as many nodes.
  nodes: 1

# Target finetune: the published training, part two, on longer and larger clips of PointOdyssey. The
# keys are those of train.
finetune:
  name: ft
  data: odyssey
  source: null
  validation: null
  validation_clips: 16
  weights: train
  steps: 10000
  batch: 1
  frames: 64
  points: 128
  size: [512, 896]
  strides: [1, 2]
  iterations: 4
  learning_rate: 0.0005
  weight_decay: 1e-06
  schedule: true
  clip: 1.0
  accumulate: 1
  augment: true
  precision: float32
  validate_every: 100
  log_every: 1000
  checkpoint_seconds: 600.0
  workers: 6
  processes: 1
  nodes: 1

# Target test: measure a model on annotated videos.
test:
  # An asset's name, the path of a checkpoint (model-*.pth), or train or finetune for the model of
  # that target.
  weights: pips2
  # TAP-Vid-DAVIS: path of a pickle, or tapvid-davis. Null: no such test.
  tapvid: null
  # Folder of HT21 (CroHD). Null: no such test.
  crohd: null
  # Folder of PointOdyssey with the split test. Null: no such test.
  odyssey: null
  # [height, width] of the network's input.
  size: [512, 896]
  # Frames that the network sees at once.
  window: 128
  # Refinement iterations.
  iterations: 16
  # odyssey: tracks per video.
  points: 256
  precision: float32
  # Memory for a chunk of points or frames, as in the tracker.
  memory_gib: 1.0
  # Scale coordinates as the published scripts do: by W - 1 and H - 1 for TAP-Vid, without the half
  # pixel in every resize, and with CroHD's frames in which a head is occluded.
  compat: false

# How work is split into jobs, and the resources each job requests.
jobs:
  # The export of clips is split into jobs of about this many minutes on one core.
  minutes: 10.0
  # Speed of your machines relative to a Xeon at 2 GHz. 2: jobs request half of the time.
  speed: 1.0
  # Factor on the memory that jobs request.
  memory: 1.0
  # Jobs that share one GPU. Under SLURM, so many fits or shards are submitted as one job. On one
  # machine, also start Snakemake with --resources gpu=N, where N is this number times your GPUs.
  per_gpu: 1
