"""What each source and step adds to ``quick``: the scores when it alone is left out, and its time.

    python benchmarks/accuracy/ablation.py  # the table of RESULTS.md; about 35 minutes on one core
    python benchmarks/accuracy/ablation.py --aj dog goat --ends india --robots  # further columns, and none of robots

Each clip stays open, so its flows, features, support points and key frames are computed once, with all steps.
The networks are not trained again without a step. The time of the selection includes that of DINOv2's matches.
A step's time is its share of the processor time of a grid on goat, including the key frames that it needs.
"""

from __future__ import annotations

import argparse
import contextlib
import pkgutil
import time
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any
from unittest import mock

import numpy as np

import everypoint
from benchmarks.accuracy import badja, key_frames, protocol, whole_clips
from benchmarks.accuracy.tracking import NAMES
from benchmarks.common import cases
from benchmarks.common.data_folder import provide_data
from benchmarks.common.long_clips import NEAR
from benchmarks.common.runs import add_overrides, markdown, options_of, provenance, read_overrides
from everypoint.base.track_arrays import TrackArrays, TracksWithError
from everypoint.data.scenes.presets import PRESETS
from everypoint.evaluate.joints import joint_scores
from everypoint.evaluate.sampling import sample_queries
from everypoint.evaluate.tapvid import SCORED_SIZE
from everypoint.geometry import length, scale_raster
from everypoint.trackers.chaining.boundary import Alternatives
from everypoint.trackers.quick.proposal import Proposal
from everypoint.trackers.rigid.following import Matches
from everypoint.trackers.selection.candidates import Candidate

SCENES, GRID = (*PRESETS, "covered"), 32
NO_ALTERNATIVES = Alternatives(np.zeros(0, int), np.zeros((0, 2), np.float32), np.zeros(0, np.float32))
QUICK = "everypoint.trackers.quick"
REFINEMENT, SOURCES = f"{QUICK}.refinement.steps", f"{QUICK}.sources"
ROBOTS = tuple(path.stem for path in sorted(key_frames.ROBOTS.glob("*.mp4")))

Measure = Callable[[], list[float]]  # tracks an open clip, and returns the scores from 0 to 1 that a column averages


OPTIONS: dict[str, Any] = {}  # of quick, from the command line


def unchanged(found: TrackArrays, *_: Any) -> TrackArrays:
    """Replaces a step that takes tracks and returns better ones."""
    return found


def unfollowed(live: Any, _: np.ndarray, track: Candidate, __: np.ndarray) -> Candidate:
    """Replaces a pass of the live tracker by one that has followed no point."""
    return Candidate(live.kind, track.xy)


def unmatched(_: np.ndarray, queries: np.ndarray, tracks: np.ndarray, *__: np.ndarray) -> tuple[Matches, np.ndarray]:
    """Replaces the rigid templates by some that find nothing."""
    nothing = Matches(np.full(tracks.shape, np.nan), *np.full((3, *tracks.shape[:2]), np.nan))
    return nothing, np.zeros(len(queries), bool)


def unselected(_: Any, proposal: Proposal) -> TracksWithError:
    """Replaces the selection by the flows' track."""
    visible = proposal.extension.shows(proposal.on_keys[0].visible)
    return TracksWithError.of(TrackArrays(proposal.extension.xy[0], visible, visible.astype(np.float32)))


# In the tracker's order: the function that carries out each step, and a replacement that changes nothing.
STEPS: dict[str, tuple[str, Callable[..., Any]]] = {
    "competing flows at boundaries": ("everypoint.trackers.chaining.evidence.alternatives", lambda *_: NO_ALTERNATIVES),
    "drift check": ("everypoint.trackers.chaining.intervals.drifted", lambda _, __, xy, *___: np.zeros(len(xy), bool)),
    "mismatch check": (
        "everypoint.trackers.chaining.intervals.mismatched",
        lambda _, point, *__: np.zeros(len(point), bool),
    ),
    "search by support points": (f"{REFINEMENT}._Around.with_support_points", lambda _, found: found),
    "search by local correlation": (f"{REFINEMENT}.redetect_by_matching", unchanged),
    "least-squares adjustment": (f"{REFINEMENT}.adjust", unchanged),
    "textureless surfaces": (f"{REFINEMENT}.steady", unchanged),
    "squeeze check": (f"{REFINEMENT}.dragged_by_occluder", lambda found, *_: np.zeros_like(found.visible)),
    "search in whole frames": (f"{SOURCES}.flows.redetect", lambda search, _: search.found),
    "placing by templates": (f"{SOURCES}.flows.placed", lambda _, found, *__: (found, np.zeros_like(found.visible))),
    "passes of live": (f"{SOURCES}.live_passes.LivePass.candidate", unfollowed),
    "rigid templates": (f"{SOURCES}.rigid.rigid_matches", unmatched),
    "small moving things": (f"{SOURCES}.moving.Flights.things_at", lambda *_: {}),
    "DINOv2's matches": (f"{SOURCES}.semantic.SemanticSource.propose", lambda *_: None),
    "selection": (f"{QUICK}.selection.Selection.select", unselected),
}
# What several steps read, so that it cannot be left out alone.
INPUTS = {
    "flows": "everypoint.correspondences.flow.live.LiveFlows.prepare",
    "ResNet": "everypoint.correspondences.features.base.FeatureBackend.features",
    "support points": "everypoint.trackers.quick.flow_chains.track_support_points",
    "template alignment": f"{SOURCES}.flows.align_templates",
    "paths of moving things": f"{SOURCES}.moving.Flights.follow",
}


def open_clip(video: Any) -> everypoint.Clip:
    """A video with ``quick``."""
    return everypoint.open_clip(video, "quick", "cpu", options=OPTIONS, on_cut="ignore")


def average_jaccard(name: str) -> Measure:
    """AJ on the first 32 frames of an annotated clip, or on a rendered scene of accuracy.py."""
    if name == "covered":
        case = cases.covered((128, 128), 36, range(8, 26))
    else:
        case = cases.rendered(name, (128, 128), 10) if name in SCENES else cases.real(name)
    clip = open_clip(case.frames)

    def measure() -> list[float]:
        found = clip.track(case.queries)
        return [case.scores(found.xy, found.visible)["average_jaccard"]]

    return measure


def first_mode(frames: np.ndarray, points: np.ndarray, occluded: np.ndarray) -> Measure:
    """AJ in query mode first, given TAP-Vid's annotations of a video."""
    asked, clip = sample_queries(points * frames.shape[2:0:-1], occluded, "first"), open_clip(frames)

    def measure() -> list[float]:
        found = clip.track(asked.query_points[:, [0, 2, 1]], list(asked.ids))
        return [protocol.scores(found, points, occluded, "first")[0] / 100]

    return measure


def whole(name: str) -> Measure:
    """AJ on a whole clip of the papers' protocol."""
    return first_mode(*protocol.whole_clip(name))


def robot(name: str) -> Measure:
    """AJ on a simulated robot."""
    return first_mode(*key_frames.robot_clip(name, every=1, repeat=1, noise=0, crf=None))


def pck(name: str) -> Measure:
    """PCK-T on a clip of BADJA."""
    case, joints = badja.clip(name)
    clip = open_clip(case.frames)

    def measure() -> list[float]:
        found = clip.track(case.queries)
        return [joint_scores(joints, found.xy / found.frame_size[::-1], found.visible)["pck_t"]]

    return measure


def arrivals(name: str) -> Measure:
    """Whether each point of whole_clips.py arrives at the other end of its clip."""
    clip, ends = open_clip(whole_clips.folder_of(name)), whole_clips.true_ends(name)

    def measure() -> list[float]:
        off = scale_raster(whole_clips.found_ends(clip, ends) - ends[::-1], clip.meta.original_size, SCORED_SIZE)
        return list((length(off) <= NEAR).ravel())

    return measure


def column(open_measure: Callable[[str], Measure], names: list[str]) -> dict[str, str]:
    """The mean score in % with all steps, and how it changes without each one."""
    scores: dict[str, list[float]] = {step: [] for step in ("all", *STEPS)}
    for measure in map(open_measure, names):
        scores["all"] += measure()
        for step, (target, replacement) in STEPS.items():
            with mock.patch(target, replacement):
                scores[step] += measure()
    means = {step: 100 * np.mean(values) for step, values in scores.items()}
    return {"all": f"{means['all']:.1f}"} | {step: f"{means[step] - means['all']:+z.1f}" for step in STEPS}


@contextlib.contextmanager
def timed(target: str, seconds: Counter[str]) -> Iterator[None]:
    """Add the processor time of all calls of a function to ``seconds[target]``."""
    function = pkgutil.resolve_name(target)

    def wrapper(*arguments: Any, **keywords: Any) -> Any:
        began = time.process_time()
        result = function(*arguments, **keywords)
        seconds[target] += time.process_time() - began  # type: ignore[assignment]
        return result

    with mock.patch(target, wrapper):
        yield


def time_shares() -> dict[str, str]:
    """The seconds of a grid, and the shares of the steps and of their inputs."""
    targets, frames = {step: target for step, (target, _) in STEPS.items()} | INPUTS, cases.real("goat").frames
    open_clip(np.ascontiguousarray(frames[:5, 100:250, 300:500])).track(grid=8)  # loads weights and compiled loops
    seconds: Counter[str] = Counter()
    with contextlib.ExitStack() as stack:
        for target in targets.values():
            stack.enter_context(timed(target, seconds))
        began = time.process_time()
        open_clip(frames).track(grid=GRID)
        total = time.process_time() - began
    return {"all": f"{total:.0f} s"} | {name: f"{seconds[target] / total:.1%}" for name, target in targets.items()}


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    columns = {
        "whole": ("AJ, whole clips", whole, protocol.WHOLE_CLIPS, ()),
        "robots": ("AJ, robots", robot, ("cubes-0", "hammer-0"), ROBOTS),
        "aj": ("AJ, 32 frames", average_jaccard, (), (*cases.FURTHER, *NAMES)),
        "badja": ("PCK-T", pck, ("dog", "horsejump-high"), badja.TUNING + badja.HELD_OUT),
        "ends": ("ends, %", arrivals, (), (*whole_clips.HELD_OUT, *whole_clips.TUNING)),
        "scenes": ("AJ, scenes", average_jaccard, SCENES, ()),
    }
    for option, (_, _, default, others) in columns.items():
        parser.add_argument(f"--{option}", nargs="*", default=default, choices={*default, *others}, metavar="CLIP")
    parser.add_argument("--no-time", action="store_true", help="skip the grid")
    add_overrides(parser)
    given = vars(parser.parse_args())
    provide_data()
    OPTIONS.update(options_of("quick", read_overrides(given["overrides"], ["quick"])))
    table = {title: column(how, given[option]) for option, (title, how, *_) in columns.items() if given[option]}
    table |= {} if given["no_time"] else {"time": time_shares()}
    rows = [["all steps", *(cells["all"] for cells in table.values())]]
    rows += [[f"without {step}", *(cells[step] for cells in table.values())] for step in STEPS]
    print(provenance(), markdown(["", *table], rows), sep="\n\n")
    if "time" in table:
        print("\nInputs:", ", ".join(f"{name} {table['time'][name]}" for name in INPUTS))


if __name__ == "__main__":
    main()
