"""Tracks the training videos with all sources of quick, on the key frames that it chooses, and stores the examples.

DINOv2 is left out here, because it starts from decided tracks; see semantic_calibration.py.
Debian's package libosmesa6 lets MuJoCo render without a display.
"""

from __future__ import annotations

import functools
import zlib
from collections.abc import Mapping

import cv2
import numpy as np
from scipy.ndimage import gaussian_filter1d

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.geometry import queries_to_index
from everypoint.trackers.quick.proposal import Proposal, Sources
from everypoint.trackers.quick.quick_and_best import EVERY_FRAME_SOURCES, KEY_FRAME_SOURCES
from everypoint.trackers.quick.rating import Rater
from everypoint.trackers.selection.candidates import tracked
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
    "morphing": Use(4, 5, 0),
    "mounted": Use(7, 6, 0),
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
    "identical": Use(8, 1, 4),
    "crossing": Use(12, 2, 4),
    "twins": Use(5, 2, 1),
}


def track_videos(job: Job) -> None:
    """Store the missing examples, and list all in the output."""
    job.map(functools.partial(store_examples, job), example_files.names_of(job, USES))
    atomic.write_json(job.output, {"examples": example_files.listing(job, USES)})


def store_examples(job: Job, name: str) -> None:
    """Compute the examples of a video, unless they are stored."""
    if (finished := job.work / f"{name}.finished").exists():
        return
    cv2.setNumThreads(1)
    case, use = videos.case_of(name), USES[name.partition(".")[0]]
    if len(case.queries):
        options = {"features": FLOAT32, "semantic": None}
        size, proposal, rater = proposal_of(case, options, with_rivals=use.disputed_draws > 0)
        example_files.store_disputed(job.work / name, case, size, proposal, rater)
        if use.key_draws and len(times := proposal.extension.times) > 1:
            random = np.random.default_rng([job.seed, zlib.crc32(name.encode())])
            truth, own = example_files.truth_at(case, size)[times], proposal.key_queries[:, 0].astype(int)
            imitation = tracked(
                "trained", *imitated_tracker(proposal.key_xy[0], truth, case.visible[times], own, random)
            )
            proposal = proposal._replace(on_keys=[*proposal.on_keys, imitation])
            example_files.store_on_keys(job.work / name, case, size, proposal, rater)
    finished.touch()
    print(f"tracked {name}", flush=True)


def proposal_of(
    case: Case, options: Mapping[str, object], *, with_rivals: bool = True
) -> tuple[tuple[int, int], Proposal, Rater]:
    """The size at which quick tracks a video, the candidates for all its queries, and what computes their cues."""
    preparation = everypoint.open_clip(case.frames, "quick", "cpu", options=options, on_cut="ignore").preparation
    frames = preparation.with_key_frames(preparation.images, 0)
    video = preparation.key_video(frames, 0)
    queries = queries_to_index(case.queries.astype(np.float32), case.frames.shape[1:3], frames.size)
    of_keys = [source.open_source(video) for source in KEY_FRAME_SOURCES]
    sources = Sources(frames, of_keys, EVERY_FRAME_SOURCES if with_rivals else ())
    return frames.size, sources.propose(queries), Rater(frames, video.cues())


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
