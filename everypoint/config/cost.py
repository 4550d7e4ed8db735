"""Sizes of videos and costs of jobs, the words in which option classes state what their work takes."""

from __future__ import annotations

from typing import NamedTuple

START = 2.0  # s to start a job without torch
START_TORCH = 8.0
PLAIN_MB, TORCH_MB, CUDA_MB = 150, 750, 3500  # of a process, with torch, and of the host's side of CUDA
CUDA_CONTEXT_MB = 600  # of GPU memory that a process holds before its first tensor
SNAKEMAKES_MB = 400  # of a cluster job besides its stage: srun, and two Snakemakes that import pandas and pyarrow
NOTES = 1500  # bytes of the description of one result

# Limits that the trackers keep and the estimates assume.
STEP_FRAMES = 64  # key frames that `quick` reads in one step of its sweep
LAG_FRAMES = 16  # among them, the look-ahead, which the next step decides
SINGLE_STEP_FRAMES, LARGE_SINGLE_STEP_FRAMES = 160, 96  # key frames of a video that is tracked at once
STEP_MB = 500.0  # of all frames of a step, also those between its key frames, which the tracker reads many times
CACHED_STEPS_MB = 2500.0  # of the prepared steps that the viewer and an opened clip keep for further points
SPILL_BYTES = 2e9  # of flows on disk, and again of features, for the steps that are passed in both directions
SWEPT_POINTS_AT_ONCE, SWEPT_POINT_MB = 4096, 0.23  # of `quick` in a long video, and the memory of each
SUPPORT_POINTS, SUPPORT_EVERY_FRAMES = 800, 8  # of `quick`: so many start in every n-th key frame
SUPPORT_SPAN_FRAMES = 64  # before and after its start, through which each is tracked at least
POINTS_AT_ONCE = 16384  # 800 MB in a short video
POINTS_PER_SWEEP = 256  # that pass a long video together, and share a checkpoint
LIVE_POINTS_PER_PASS = 4096  # of `live` through a video; each takes 32 kB
LARGE_PIXELS = 1_100_000  # of a frame, above which the flows of SINGLE_STEP_FRAMES exceed HELD_MB
HELD_MB = 3300.0  # of flows in memory: all pairs of the default plan for 256 frames at 854x854


def longest_single_step(pixels: int) -> int:
    """The most key frames that ``quick`` tracks at once, if a frame has so many pixels."""
    return LARGE_SINGLE_STEP_FRAMES if pixels > LARGE_PIXELS else SINGLE_STEP_FRAMES


class Size(NamedTuple):
    """Frames and pixels of a video."""

    frames: int
    height: int
    width: int

    @property
    def pixels(self) -> int:
        """Pixels of one frame."""
        return self.height * self.width

    @property
    def megapixels(self) -> float:
        """Millions of pixels of one frame."""
        return self.pixels / 1e6


class Cost(NamedTuple):
    """What one job takes, without any reserve. Seconds are those of one core of the reference machine."""

    seconds: float  # of computing that more cores shorten; a GPU shortens those that are not ``host``
    megabytes: float  # of memory, at most
    start: float = START_TORCH
    single: float = 0.0  # seconds besides, that neither a GPU nor more cores shorten
    disk: float = NOTES  # bytes of the result
    host: float = 0.0  # the part of ``seconds`` that stays on the processor even with a GPU
    gpu_megabytes: float = 0.0  # of tensors on a GPU, at most; 0 if the method does not declare it

    @property
    def device_megabytes(self) -> float:
        """The GPU memory of the job's process. Undeclared tensors are assumed to take as much as they do on a CPU."""
        return CUDA_CONTEXT_MB + (self.gpu_megabytes or max(0.0, self.megabytes - TORCH_MB))

    @property
    def device_seconds(self) -> float:
        """The part of ``seconds`` that a GPU can take over."""
        return self.seconds - self.host

    def elapsed(self, cores: float) -> float:
        """Seconds on ``cores`` cores, without a GPU."""
        return self.start + self.single + self.seconds / cores

    def repeated(self, times: float) -> Cost:
        """The cost with its work multiplied. Start, memory and disk space stay."""
        return self._replace(seconds=times * self.seconds, single=times * self.single, host=times * self.host)

    def with_work_of(self, other: Cost) -> Cost:
        """The cost with the work of another one added. Start, memory and disk space stay."""
        return self._replace(
            seconds=self.seconds + other.seconds, single=self.single + other.single, host=self.host + other.host
        )
