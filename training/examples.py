"""Tracks the training videos with all sources of quick, on the key frames that it chooses, and stores the examples.

DINOv2 is left out here, because it starts from decided tracks; see semantic_calibration.py.
Debian's package libosmesa6 lets MuJoCo render without a display.
"""

import functools
import zlib
from pathlib import Path

import cv2
import numpy as np
from scipy.ndimage import gaussian_filter1d

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.base.track_arrays import TracksWithError
from everypoint.data.video.views import window
from everypoint.geometry import length, queries_to_index
from everypoint.trackers.quick.past import Past
from everypoint.trackers.quick.rating import Rater
from everypoint.trackers.quick.step_tracker import EVERY_FRAME_SOURCES, StepTracker
from everypoint.trackers.quick.steps import Steps
from everypoint.trackers.quick.sweeper import QuickSweeper
from everypoint.trackers.selection.candidates import tracked
from everypoint.trackers.selection.cues import unit_px
from everypoint.trackers.selection.decision import of_chosen
from everypoint.trackers.sweep import driver
from everypoint.trackers.sweep.driver import Sweep
from training import example_files, videos
from training.example_files import FLOAT32, Use
from training.jobs import Job
from training.videos import Case

USES = {
    "puppets": Use(32, 8, 2, held_out=4),
    "crowd": Use(14, 8, 2, held_out=2),
    "large": Use(11, 8, 2, held_out=2),
    "footage": Use(22, 7, 2, held_out=2),
    "long": Use(3, 14, 2),
    "lasting": Use(4, 4, 1),  # each of their steps is an example
    "morphing": Use(4, 5, 0),
    "mounted": Use(7, 6, 0),
    "backdrop": Use(10, 5, 0),
    "tissue": Use(4, 4, 0),
    "workshop": Use(19, 6, 1, held_out=1),
    "table": Use(16, 6, 1, held_out=1),
    "field": Use(7, 5, 0),
    "studio": Use(4, 5, 1),
    "slow": Use(6, 10, 2),
    "scene": Use(len(videos.SCENES), 5, 2),
    "wall": Use(8, 4, 0),
    "things": Use(14, 1, 5),
    "balls": Use(15, 1, 6),
    "panned-balls": Use(10, 1, 6),
    "identical": Use(8, 1, 4),
    "crossing": Use(12, 2, 4),
    "twins": Use(5, 2, 1),
}
KEPT_UNITS = 8.0  # from the truth, within which a step hands a point on to the next; see `unit_px`


def track_videos(job: Job) -> None:
    """Store the missing examples, and list all in the output."""
    job.map(functools.partial(store_examples, job), example_files.names_of(job, USES))
    atomic.write_json(job.output, {"examples": example_files.listing(job, USES)})


def store_examples(job: Job, name: str) -> None:
    """Compute the examples of a video, unless they are stored."""
    if (finished := job.work / f"{name}.finished").exists():
        return
    cv2.setNumThreads(1)
    if len((case := videos.case_of(name)).queries):
        ExampleSweep(job, name, case).run()
    finished.touch()
    print(f"tracked {name}", flush=True)


class ExampleSweep:
    """Takes the points of a video through the steps of quick, and stores the examples of each step.

    There is no selection yet, so the truth chooses the candidate from which the next step continues.
    """

    def __init__(self, job: Job, name: str, case: Case) -> None:
        self._stem, self._case, self._use = job.work / name, case, USES[name.partition(".")[0]]
        self._random = np.random.default_rng([job.seed, zlib.crc32(name.encode())])
        options = {"features": FLOAT32, "semantic": None}
        self._preparation = everypoint.open_clip(
            case.frames, "quick", "cpu", options=options, on_cut="ignore"
        ).preparation
        self._frames = self._preparation.whole_frames
        self._steps = Steps(self._preparation.key_times, self._frames.size, case.frames[0].nbytes)

    def run(self) -> None:
        """Track a short video in its only step, and sweep forwards through a long one."""
        frames, case = self._frames, self._case
        queries = queries_to_index(case.queries.astype(np.float32), case.frames.shape[1:3], frames.size)
        if len(self._steps) == 1:
            self._track_step(0, queries, Past.empty(frames, queries))
            return
        sweep = Sweep.of(queries, 1, len(case.frames))
        for _ in driver.steps(QuickSweeper(frames, self._steps, self._track_step, sweep), sweep):
            pass

    def _track_step(self, number: int, queries: np.ndarray, past: Past) -> TracksWithError:
        """Store the examples of one step, and return the candidates that lie nearest to the truth."""
        numbers, preparation = self._steps.frames(number), self._preparation
        frames = preparation.with_key_frames(window(preparation.images, numbers), numbers.start)
        video = preparation.key_video(frames, numbers.start)
        tracker = StepTracker(video, frames, EVERY_FRAME_SOURCES if self._use.disputed_draws else ())
        points = tracker.start(queries, past)
        proposal = tracker.propose_fully(points, tracker.propose_cheaply(points))
        span, rows = slice(numbers.start, numbers.stop), past.starts.rows
        case = Case(self._case.frames[span], queries, self._case.xy[span, rows], self._case.visible[span, rows])
        stem, truth = f"{self._stem}.{number}", example_files.truth_at(case, frames.size)
        rater = Rater(frames, video.cues())
        example_files.store_disputed(Path(stem), case, frames.size, proposal, rater)
        if self._use.key_draws and len(times := proposal.extension.times) > 1:
            own = proposal.key_queries[:, 0].astype(int)
            imitation = imitated_tracker(proposal.key_xy[0], truth[times], case.visible[times], own, self._random)
            with_imitation = proposal._replace(on_keys=[*proposal.on_keys, tracked("trained", *imitation)])
            example_files.store_on_keys(Path(stem), case, frames.size, with_imitation, rater)
        return nearest_to_truth(proposal.xy, truth, case.visible, KEPT_UNITS * unit_px(frames.size))


def nearest_to_truth(xy: np.ndarray, truth: np.ndarray, visible: np.ndarray, within_px: float) -> TracksWithError:
    """The best of the candidates [K, T, N, 2] in each frame. It is visible and sure if it lies ``within_px``."""
    errors = length(xy - truth)
    is_kept = visible & (errors.min(0) < within_px)
    return TracksWithError(of_chosen(xy, errors.argmin(0)), is_kept, is_kept.astype(np.float32), errors.min(0))


def imitated_tracker(
    track: np.ndarray, truth: np.ndarray, visible: np.ndarray, own: np.ndarray, random: np.random.Generator
) -> tuple[np.ndarray, np.ndarray]:
    """Positions [T, N, 2] and visibility [T, N] like those of a trained tracker of any quality, made from the truth.

    Where it fails, it errs as our ``track`` does, or moves like another point. ``own`` [N] are the queries' frames.
    """

    def smooth_noise(shape: tuple[int, ...], sigma_frames: float) -> np.ndarray:
        noise = gaussian_filter1d(random.normal(size=shape), sigma_frames, axis=0)
        return np.asarray(noise / noise.std())

    asked, other = (own, np.arange(len(own))), truth[:, random.permutation(len(own))]
    wrong = np.where(random.random((len(own), 1)) < 0.7, track, other - other[asked] + truth[asked])
    fails = ~visible | (smooth_noise(visible.shape, 6) > random.uniform(0.2, 2))
    error_px = np.exp(random.uniform(-1, 1.3) + random.normal(0, 0.5, (len(own), 1)))
    xy = np.where(fails[..., None], wrong, truth) + error_px * smooth_noise(truth.shape, random.uniform(0.2, 3))
    xy[asked] = truth[asked]
    flipped = smooth_noise(visible.shape, random.uniform(0.3, 3)) > random.uniform(0.4, 2)
    return xy.astype(np.float32), visible ^ flipped
