"""What each source and step adds to ``quick``: the scores when it alone is left out, and its time.

    python benchmarks/accuracy/ablation.py
    python benchmarks/accuracy/ablation.py --robots hammer-0 --badja dog    # further columns

Each clip stays open, so its flows, features, support points and key frames are computed once, with all steps.
The networks are not trained again without a step. The time of the selection includes that of DINOv2's matches.
A step's time is its share of the processor time of a grid on goat, including the key frames that it needs.
"""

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
from benchmarks.accuracy import clips
from benchmarks.accuracy.scores import SCORES, Comparison
from benchmarks.common import cases
from benchmarks.common.data_folder import provide_data
from benchmarks.common.davis import WHOLE_CLIPS
from benchmarks.common.runs import add_overrides, markdown, options_of, provenance, read_overrides
from benchmarks.workflow.suites import Suite, catalogue
from everypoint.base.track_arrays import TrackArrays, TracksWithError
from everypoint.trackers.quick.proposal import Proposal
from everypoint.trackers.rigid.following import Matches
from everypoint.trackers.selection.candidates import Candidate

GRID = 32
QUICK = "everypoint.trackers.quick"
SOURCES = f"{QUICK}.sources"
# For some suites: the title of their column, its score, and its clips by default.
COLUMNS = {
    "whole": ("AJ, whole clips", "aj", WHOLE_CLIPS),
    "robots": ("AJ, robots", "aj", ()),
    "badja": ("PCK-T", "pck_t", ()),
}
OPTIONS: dict[str, Any] = {}  # of quick, from the command line


def unfollowed(_: Any, __: Any, given: Candidate, ___: np.ndarray) -> Candidate:
    """Replaces a pass of the live tracker by one that follows no point."""
    return given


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
    "placing by templates": (
        f"{SOURCES}.flows.templates.placed",
        lambda _, found, *__: (found, np.zeros_like(found.visible)),
    ),
    "the pass of live": (f"{SOURCES}.live_pass.LivePass.candidate", unfollowed),
    "rigid templates": (f"{SOURCES}.rigid.rigid_matches", unmatched),
    "small moving things": (f"{SOURCES}.moving.Flights.things_at", lambda *_: {}),
    "DINOv2's matches": (f"{SOURCES}.semantic.SemanticSource.propose", lambda *_: None),
    "selection": (f"{QUICK}.selection.Selection.select", unselected),
}
# What several steps read, so that it cannot be left out alone.
INPUTS = {
    "flows": "everypoint.correspondences.flow.live.LiveFlows.prepare",
    "ResNet": "everypoint.correspondences.features.base.FeatureBackend.features",
    "support points": "everypoint.trackers.quick.video.track_support_points",
    "template alignment": f"{SOURCES}.flows.templates.continue_templates",
    "paths of moving things": f"{SOURCES}.moving.Flights.follow",
}


def open_clip(video: Any) -> everypoint.Clip:
    """A video with ``quick``."""
    return everypoint.open_clip(video, "quick", "cpu", options=OPTIONS, on_cut="ignore")


def column(suite: Suite, names: list[str], score: str) -> dict[str, str]:
    """The mean score over some clips of a suite with all steps, and how it changes without each one."""
    scores: dict[str, list[float]] = {step: [] for step in ("all", *STEPS)}
    for name in names:
        video, labels = clips.load(suite.clips[0], name)
        clip = open_clip(video)
        for step, values in scores.items():
            with mock.patch(*STEPS[step]) if step in STEPS else contextlib.nullcontext():
                found = clip.track(labels.queries)
            values.append(SCORES[suite.scores[0]](Comparison(labels, found.xy, found.visible, found.confidence))[score])
    means = {step: np.mean(values) for step, values in scores.items()}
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
    for name, (_, _, default) in COLUMNS.items():
        parser.add_argument(f"--{name}", nargs="*", default=default, choices=catalogue().suites[name].clips[0].names)
    parser.add_argument("--no-time", action="store_true", help="skip the grid")
    add_overrides(parser)
    given = vars(parser.parse_args())
    provide_data()
    OPTIONS.update(options_of("quick", read_overrides(given["overrides"], ["quick"])))
    table = {} if given["no_time"] else {"time": time_shares()}
    for name, (title, score, _) in COLUMNS.items():
        if given[name]:
            table[title] = column(catalogue().suites[name], given[name], score)
    titles = {"all": "all steps"} | {step: f"without {step}" for step in STEPS}
    titles |= {name: f"the input {name}" for name in INPUTS if "time" in table}
    rows = [[title, *(cells.get(key, "") for cells in table.values())] for key, title in titles.items()]
    print(provenance(), markdown(["", *table], rows), sep="\n\n")


if __name__ == "__main__":
    main()
