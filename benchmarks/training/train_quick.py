"""Train the selection further, with all sources of quick (trackers/selection/quick.safetensors).

The Snakefile runs this, on the videos of quick_cases.py. It starts from the weights of train_selection.py, and runs the
networks of train_live.py.
"""

from __future__ import annotations

import functools
import zlib
from pathlib import Path

import numpy as np
import torch
from scipy.interpolate import make_interp_spline

import everypoint
from benchmarks.common.cases import Case
from benchmarks.training import quick_cases
from benchmarks.training.jobs import Job
from benchmarks.training.selection_training import Example, train
from benchmarks.training.train_selection import EVERY_FRAME_WHOLE, MEMBERS, WITH_DIRECT, example_of, proposals
from everypoint.base.artifacts import atomic
from everypoint.base.track_arrays import TracksWithError
from everypoint.config.presets import load_preset
from everypoint.geometry import length, queries_to_index, raster_to_index, scale_index
from everypoint.trackers import bundled
from everypoint.trackers.quick.every_frame import EveryFrame
from everypoint.trackers.quick.sources.live_passes import WORKING_SIDES
from everypoint.trackers.rigid.following import JOLT_PX
from everypoint.trackers.selection import network
from everypoint.trackers.selection.cues import unit_px
from everypoint.trackers.selection.selector import VISIBLE_ABOVE, chosen_tracks
from everypoint.trackers.track_inputs import TrackInputs

STEPS = 1800
KEY_DRAWS = 3  # of an example on key frames, per example in every frame
THINNED_SHARE = 0.3  # of the tracks of small things that know only key frames
SWAPPED_SHARE = 0.3  # of the tracks of identical things that jump to a neighbour


def first_tracks(case: Case, example: Example | None) -> TracksWithError:
    """Stands in for the result on key frames: the starting weights' choice in an example, or else the live tracker."""
    size = case.frames.shape[1:3]
    if example is None:
        found = everypoint.track(case.frames, case.queries, preset="live", on_cut="ignore")
        return TracksWithError(raster_to_index(found.xy), found.visible, found.confidence, found.error)
    rate, known = _start(), ~np.isin(example.kinds, ["trained", *WORKING_SIDES])
    cues = network.stacked(dict(zip(example.names, np.moveaxis(example.cues[known], -1, 0), strict=True)), rate.names)
    ratings = rate(*map(torch.from_numpy, (cues, example.xy[known], example.own)))
    tracked_size = load_preset("quick").tracked_size(size)
    xy = scale_index(example.xy[known] * unit_px(tracked_size), tracked_size, size)
    return chosen_tracks(ratings, xy, queries_to_index(case.queries, size, size), size, 0, np.array(VISIBLE_ABOVE))


def thin_out(xy: np.ndarray, own: np.ndarray, random: np.random.Generator) -> None:
    """Replace some tracks [T, N, 2] by straight lines between key frames, so that they miss twitches and bounces."""
    for n in np.flatnonzero(random.random(len(own)) < THINNED_SHARE):
        keys = np.unique([own[n], *range(0, len(xy), random.integers(2, 9)), len(xy) - 1])
        xy[:, n] = make_interp_spline(keys, xy[keys, n], k=1)(range(len(xy)))


def swap(found: TracksWithError, own: np.ndarray, random: np.random.Generator) -> None:
    """Let some tracks continue as that of the nearest other thing, as happens between key frames on a conveyor."""
    before = TracksWithError(*map(np.array, found))
    for n in np.flatnonzero((random.random(len(own)) < SWAPPED_SHARE) & (own < len(found.tracks) - 2)):
        t = random.integers(own[n] + 2, len(found.tracks))
        apart = length(before.tracks[t] - before.tracks[t, n])
        other = np.where(apart > JOLT_PX, apart, np.inf).argmin()
        for new, old in zip(found, before, strict=True):
            new[t:, n] = old[t:, other]


def in_every_frame(name: str, case: Case, given: TracksWithError) -> Example | None:
    """The example of the points whose ``given`` tracks are disputed, if there are any."""
    size, tracker = case.frames.shape[1:3], EveryFrame(TrackInputs(case.frames))
    queries = queries_to_index(case.queries.astype(np.float32), size, size)
    own, random = queries[:, 0].astype(int), np.random.default_rng(zlib.crc32(name.encode()))
    if name.startswith("things"):
        thin_out(given.tracks, own, random)
    elif name.startswith("identical"):
        swap(given, own, random)
    candidates = tracker.candidates(given, queries)
    if not len(rows := np.flatnonzero(tracker.disputed(candidates).any(0))):
        return None
    case = Case(case.frames, case.queries[rows], case.xy[:, rows], case.visible[:, rows])
    candidates = [of.part(np.s_[:, rows]) for of in candidates]
    return example_of(name, case, tracker.selector, candidates, queries[rows], imitates=False)


def store_examples(work: Path, name: str) -> None:
    """Compute those examples of a video that are not stored yet. An empty file stands for none."""
    keys, every = work / f"{name}.keys.npz", work / f"{name}.every.npz"
    if every.exists():
        return
    case = quick_cases.case_of(name)
    if name in quick_cases.names() and not keys.exists():
        options = WITH_DIRECT if name in quick_cases.WITH_DIRECT else EVERY_FRAME_WHOLE
        atomic.save_npz(keys, **example_of(name, case, *proposals(case, options))._asdict())
    is_useful = len(case.queries) and not name.startswith("twins")  # those have only key frames
    example = in_every_frame(name, case, first_tracks(case, _loaded(keys))) if is_useful else None
    atomic.save_npz(every, **(example._asdict() if example else {}))
    print(f"tracked {name}", flush=True)


def trained_member(work: Path, names: list[str], steps: int, seed: int) -> network.SelectionNetwork:
    """One network of the ensemble."""
    examples = []
    for name in names:
        draws = quick_cases.DRAWS.get(name.partition(".")[0], 1)
        for part, factor in (("keys", KEY_DRAWS), ("every", 1)):
            if example := _loaded(work / f"{name}.{part}.npz"):
                examples += [example] * draws * factor
    return train(examples, steps, seed, start=_start()[seed])


def _start() -> network.Ensemble:
    return network.load_network(bundled.in_use(network.WEIGHTS))


def _loaded(path: Path) -> Example | None:
    arrays = atomic.load_npz(path) if path.exists() else {}
    return Example(**arrays) if arrays else None


def train_quick(job: Job) -> None:
    """Store the missing examples, and write the ensemble."""
    names = job.some(quick_cases.names() + quick_cases.cheap_names())
    job.map(functools.partial(store_examples, job.work), names)
    members = job.map(functools.partial(trained_member, job.work, names, job.scaled(STEPS)), range(MEMBERS))
    network.Ensemble(members).save(job.output)
