"""Train the networks of the selection (trackers/selection/weights.safetensors). Needs the shared data and OSMesa.

The Snakefile runs this. Each video of selection_cases.py is tracked by quick, without the passes of the live tracker.
Debian's package libosmesa6 lets MuJoCo render without a display.
"""

from __future__ import annotations

import functools
import zlib
from collections.abc import Mapping, Sequence
from pathlib import Path
from types import ModuleType

import numpy as np

import everypoint
from benchmarks.common.cases import Case
from benchmarks.training import selection_cases
from benchmarks.training.jobs import Job
from benchmarks.training.selection_training import Example, train
from everypoint.base.artifacts import atomic
from everypoint.config.presets import load_preset
from everypoint.geometry import queries_to_index, raster_to_index, scale_raster
from everypoint.trackers.confidence.regression import RIGHT_SHARE, Predictors
from everypoint.trackers.quick.proposal import Proposal, Sources
from everypoint.trackers.quick.rating import Rater
from everypoint.trackers.quick.sources import flows, networks, textureless
from everypoint.trackers.selection import network
from everypoint.trackers.selection.candidates import tracked
from everypoint.trackers.selection.cues import unit_px

MEMBERS, STEPS = 2, 1700
ALL_KEY_FRAMES = {"every_frame": True, "semantic": None}
WITH_DIRECT = ALL_KEY_FRAMES | {"direct": {"anchors": 1}}


def proposal_of(
    case: Case, options: Mapping[str, object], of_keys: Sequence[ModuleType], of_every_frame: Sequence[ModuleType] = ()
) -> tuple[Proposal, Rater]:
    """The candidates of some sources for all queries of a video, and what computes their cues."""
    preparation = everypoint.open_clip(case.frames, "quick", "cpu", options=options, on_cut="ignore").preparation
    frames = preparation.with_key_frames(preparation.images, 0)
    video = preparation.key_video(frames, 0)
    queries = queries_to_index(case.queries.astype(np.float32), case.frames.shape[1:3], frames.size)
    return Sources(video, frames, of_keys, of_every_frame).propose(queries), Rater(video, frames)


def truth_of(case: Case, size: tuple[int, int]) -> np.ndarray:
    """The true index points [T, N, 2] in frames of ``size`` (H, W)."""
    return raster_to_index(scale_raster(case.xy, case.frames.shape[1:3], size))


def tracked_size(case: Case) -> tuple[int, int]:
    """The size (H, W) of a video's frames after quick has enlarged them."""
    return load_preset("quick").tracked_size(case.frames.shape[1:3])


def example_of(name: str, case: Case, proposal: Proposal, cues: Predictors) -> Example:
    """The candidates of a proposal with their cues in all frames of a video."""
    size = tracked_size(case)
    unit = unit_px(size)
    return Example(
        kinds=np.array([of.kind for of in (*proposal.on_keys, *proposal.rivals)]),
        names=np.array(sorted(cues)),
        cues=network.stacked(cues, sorted(cues)).astype(np.float16, "C"),
        xy=proposal.xy / np.float32(unit),
        own=proposal.queries[:, 0].astype(int),
        truth=(truth_of(case, size) / unit).astype(np.float32),
        visible=case.visible,
        right_within=np.array(RIGHT_SHARE * max(size) / unit),
        is_real=np.array(name.startswith("real")),
    )


def key_example(name: str, case: Case, proposal: Proposal, rater: Rater) -> Example:
    """The example without rivals, of a video in which all frames are key frames. It imitates a trained tracker too."""
    own, random = proposal.queries[:, 0].astype(int), np.random.default_rng(zlib.crc32(name.encode()))
    truth = truth_of(case, tracked_size(case))
    trained = tracked("trained", *selection_cases.imitated_tracker(proposal.xy[0], truth, case.visible, own, random))
    extension = proposal.extension._replace(xy=np.concatenate([proposal.extension.xy, trained.xy[None]]))
    proposal = proposal._replace(on_keys=[*proposal.on_keys, trained], extension=extension, rivals=[])
    return example_of(name, case, proposal, rater.key_cues(proposal))


def stored_example(work: Path, name: str) -> Path:
    """The file with the example of a training video. It is computed unless it exists."""
    if not (path := work / f"{name}.npz").exists():
        case = selection_cases.case_of(name)
        options = WITH_DIRECT if selection_cases.has_direct_matches(name) else ALL_KEY_FRAMES
        proposal, rater = proposal_of(case, options, (flows, networks, textureless))
        atomic.save_npz(path, **key_example(name, case, proposal, rater)._asdict())
        print(f"tracked {name}", flush=True)
    return path


def trained_member(files: list[Path], steps: int, seed: int) -> network.SelectionNetwork:
    """One network of the ensemble, trained on the examples in some files."""
    examples = []
    for path in files:
        examples += [Example(**atomic.load_npz(path))] * selection_cases.draws_of(path.stem)
    return train(examples, steps, seed)


def train_selection(job: Job) -> None:
    """Store the missing examples, and write the ensemble."""
    files = job.map(functools.partial(stored_example, job.work), job.some(selection_cases.names()))
    members = job.map(functools.partial(trained_member, files, job.scaled(STEPS)), range(MEMBERS))
    network.Ensemble(members).save(job.output)
