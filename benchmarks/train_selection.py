"""Train the networks of the selection (everypoint/selection/*.safetensors). Needs the shared data and OSMesa.

    python benchmarks/train_selection.py                  # about two hours on one core
    python benchmarks/train_selection.py --only-direct    # fine-tunes the package's networks again, in half of that
    python benchmarks/train_selection.py --share 0.05 --steps 10 --output try/weights.safetensors

The first networks serve quick. Copies of them are then fine-tuned with RAFT's direct matches, for best.
Each video of selection_cases.py is tracked by quick, and its candidates are kept in benchmarks/out/selection. Delete
that folder after a change to the videos, the tracker or the cues. Debian's package libosmesa6 lets MuJoCo render
without a display.
"""

from __future__ import annotations

import argparse
import zlib
from collections.abc import Mapping
from pathlib import Path
from unittest import mock

import numpy as np
import selection_cases
from cases import Case
from runs import ROOT
from selection_training import Example, train

import everypoint
from everypoint.artifacts import atomic
from everypoint.confidence.regression import RIGHT_SHARE
from everypoint.geometry import raster_to_index, scale_raster
from everypoint.selection import network
from everypoint.selection.candidates import Candidate, tracked
from everypoint.selection.selector import Selector
from everypoint.track_arrays import TracksWithError

WORK = ROOT / "benchmarks" / "out" / "selection"
MEMBERS, STEPS, DIRECT_STEPS = 2, 2200, 400
EVERY_FRAME_WHOLE = {"focus": False, "semantic": None}  # so that one call selects among all points in all frames
WITH_DIRECT = EVERY_FRAME_WHOLE | {"direct": {"anchors": 1}}


def proposals(case: Case, options: Mapping[str, object]) -> tuple[Selector, list[Candidate], np.ndarray]:
    """The selector of a video, the candidates that ``quick`` gives it, and the queries in its coordinates."""

    def nothing(_: Selector, proposed: list[Candidate], queries: np.ndarray, exact: np.ndarray) -> TracksWithError:
        return TracksWithError.empty(len(exact), queries)  # there may be no weights for today's cues yet

    with mock.patch.object(Selector, "select", autospec=True, side_effect=nothing) as select:
        everypoint.track(case.frames, case.queries, options=options, device="cpu", on_cut="ignore")
    return select.call_args.args


def example_of(name: str, case: Case, selector: Selector, proposed: list[Candidate], queries: np.ndarray) -> Example:
    """All candidates of a video with their cues, and those of an imitated trained tracker."""
    cues, own, random = selector.cues, queries[:, 0].astype(int), np.random.default_rng(zlib.crc32(name.encode()))
    truth = raster_to_index(scale_raster(case.xy, case.frames.shape[1:3], cues.size))
    imitated = selection_cases.imitated_tracker(proposed[0].xy, truth, case.visible, own, random)
    candidates = [*selector.completed(proposed, queries), tracked("trained", *imitated)]
    values = cues.of(candidates, queries)
    return Example(
        kinds=np.array([of.kind for of in candidates]),
        names=np.array(sorted(values)),
        cues=network.stacked(values, sorted(values)).astype(np.float16, "C"),
        xy=np.array([of.xy / cues.unit for of in candidates], np.float32),
        own=own,
        truth=(truth / cues.unit).astype(np.float32),
        visible=case.visible,
        right_within=np.array(RIGHT_SHARE * max(cues.size) / cues.unit),
        is_real=np.array(name.startswith("real")),
    )


def cached_example(name: str, folder: Path, options: Mapping[str, object]) -> Example:
    """The example of a training video, which is computed unless the folder has it."""
    if not (path := folder / f"{name}.npz").exists():
        case = selection_cases.case_of(name)
        folder.mkdir(parents=True, exist_ok=True)
        atomic.save_npz(path, **example_of(name, case, *proposals(case, options))._asdict())
        print(f"tracked {name}", flush=True)
    return Example(**atomic.load_npz(path))


def main() -> None:
    """The command line."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--share", type=float, default=1.0, help="of the simulated videos that is used")
    parser.add_argument("--steps", type=int, default=STEPS, help=f"per network; {DIRECT_STEPS} at most in fine-tuning")
    parser.add_argument("--output", type=Path, default=network.WEIGHTS, help="default: the package's weights")
    parser.add_argument("--only-direct", action="store_true", help="write only direct.safetensors, beside the output")
    given = parser.parse_args()
    if given.steps < 2:
        parser.error("--steps must be at least 2")
    if (given.share < 1 or given.steps < STEPS) and given.output.resolve().parent == network.WEIGHTS.resolve().parent:
        parser.error("a shorter training needs --output in another folder, so that the package keeps its weights")
    given.output.parent.mkdir(parents=True, exist_ok=True)
    if given.only_direct:
        first = network.load_network(network.WEIGHTS)
    else:
        examples = [cached_example(name, WORK, EVERY_FRAME_WHOLE) for name in selection_cases.names(given.share)]
        first = network.Ensemble([train(examples, given.steps, seed) for seed in range(MEMBERS)])
        first.save(given.output)
    examples = [
        cached_example(name, WORK / "direct", WITH_DIRECT) for name in selection_cases.direct_names(given.share)
    ]
    tuned = [train(examples, min(given.steps, DIRECT_STEPS), seed, member) for seed, member in enumerate(first)]
    network.Ensemble(tuned).save(given.output.with_name(network.DIRECT_WEIGHTS.name))
    print(f"The weights are in {given.output.parent}.")


if __name__ == "__main__":
    main()
