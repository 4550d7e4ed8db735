"""The table of the project: time, accuracy, memory and disk of the presets.

    python benchmarks/accuracy/tracking.py  # chain, quick and best
    python benchmarks/accuracy/tracking.py --methods chain --videos goat dog
    python benchmarks/accuracy/tracking.py --long --scenes  # further columns, and a table of rendered scenes
    python benchmarks/accuracy/tracking.py --more --no-speed --methods cadex-fast  # the 8 held-out clips

Accuracy: the first 32 frames of 8 TAP-Vid-DAVIS videos, query mode strided, scored at 256x256. These figures are not
comparable with published ones, which are over whole videos. Speed: one clip with a grid of 32 and no earlier results,
from the video to the end of the workflow, in seconds and in RAFT pairs (see :mod:`speed`) measured in the same run.

Needs the shared data (see benchmarks/README.md). Finished accuracy runs are reused; speed is always
measured again.
"""

from __future__ import annotations

import argparse
import shutil
import statistics
from pathlib import Path
from typing import Any

import numpy as np

from benchmarks.accuracy import scenes
from benchmarks.common import long_clips, splits
from benchmarks.common.data_folder import provide_data
from benchmarks.common.runs import (
    ROOT,
    SCORES,
    SHARED,
    add_overrides,
    keep_only,
    markdown,
    percent,
    provenance,
    read_overrides,
    run_workflow,
    training_seconds,
)
from benchmarks.speed.speed import cost_of, raft_pair
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.pickles import load_arrays_pickle
from everypoint.evaluate.protocol import mean_over_videos

CLIPS = SHARED / "data" / "davis480"
ANNOTATIONS = SHARED / "data" / "tapvid_davis32_dev.pkl"
NAMES = splits.TUNING
MORE = SHARED / "data" / "davis480_more"
WITHIN = (1, 2, 4, 8, 16)  # thresholds of delta_avg, in pixels
Table = dict[str, dict[str, str]]  # preset -> column -> cell


# ------------------------------------------------------------------------------------------------ accuracy


def inputs(work: Path, size: int, names: list[str]) -> dict[str, Any]:
    """Prepare the annotated clips of one resolution; returns the keys of the configuration that name them."""
    if size == 256:
        return {"dataset": str(ANNOTATIONS)}
    keep_only(work / "videos", names)
    items = load_arrays_pickle(ANNOTATIONS)
    for name in names:
        if not (work / "videos" / name).exists():
            shutil.copytree(CLIPS / name / "color", work / "videos" / name)
        points, occluded = np.asarray(items[name]["points"], np.float32), np.asarray(items[name]["occluded"], bool)
        atomic.save_npz(work / "videos" / f"{name}.annotations.npz", points=points, occluded=occluded)
    return {"videos": str(work / "videos")}


def accuracy(results: Path, methods: list[str], names: list[str]) -> tuple[Table, str]:
    """Mean scores of each preset, and a table with every video."""
    means: Table = {}
    rows = []
    for method in methods:
        files = {name: results / name / "evaluate" / method / "metrics.json" for name in names}
        scores = {name: atomic.read_json(path)["modes"]["strided"] for name, path in files.items()}
        mean = mean_over_videos(scores.values())[0]
        means[method] = dict(zip(SCORES.values(), percent(mean), strict=True))
        rows.append([f"**{method}**", f"**mean of {len(scores)}**", *_details(mean), ""])
        rows += [
            [method, name, *_details(values), training_seconds(results / name, method)]
            for name, values in scores.items()
        ]
    header = ["preset", "video", *SCORES.values(), *(f"<{limit}" for limit in WITHIN), "TC", "optimise s"]
    return means, markdown(header, rows)


def _details(scores: dict[str, float]) -> list[str]:
    shares = [f"{100 * scores[f'pts_within_{limit}']:.1f}" for limit in WITHIN]
    return [*percent(scores), *shares, f"{scores['temporal_coherence']:.2f}"]


# --------------------------------------------------------------------------------------------------- speed


def speed(
    work: Path, clip: str, methods: list[str], overrides: dict[str, Any], cores: int, full: bool
) -> tuple[Table, str]:
    """Cost of each preset on one clip (``full``: also on all of its frames), and a line about the RAFT pair."""
    short, long = CLIPS / clip / "color", long_clips.FULL / clip / "color"
    pairs, table, seconds = [raft_pair(short, cores)], {}, {}
    for method in methods:
        own = {name: options for name, options in overrides.items() if name in ("all", method)}
        cost = cost_of(short, work / method, method, own, cores)
        seconds[method] = cost.seconds
        table[method] = {
            "seconds": f"{cost.seconds:.0f}",
            "memory MB": f"{cost.memory:.0f}",
            "disk MB": f"{cost.disk:.0f}",
        }
        if full:
            longer = cost_of(long, work / method, method, own, cores)
            table[method][f"s per frame, {cost.frames} frames"] = f"{cost.per_frame:.2f}"
            table[method][f"s per frame, {longer.frames} frames"] = f"{longer.per_frame:.2f}"
    pairs.append(raft_pair(short, cores))  # the load of the machine may have changed
    pair = statistics.median(pairs)
    table = {method: {"RAFT pairs": f"{seconds[method] / pair:.1f}", **cells} for method, cells in table.items()}
    measured = " and ".join(f"{value:.1f}" for value in pairs)
    return table, f"Speed: {clip}, {cores} cores; one RAFT pair took {measured} s, before and after the runs."


# ------------------------------------------------------------------------------------------------- command


def merged(parts: list[Table], methods: list[str]) -> str:
    """One table with a row per preset from the columns of all parts."""
    rows = {method: {name: cell for part in parts for name, cell in part[method].items()} for method in methods}
    return markdown(["preset", *rows[methods[0]]], [[method, *cells.values()] for method, cells in rows.items()])


def measure(arguments: argparse.Namespace, work: Path) -> str:
    """Run everything that the command line names; returns the page."""
    methods, names, cores = arguments.methods, arguments.videos, arguments.cores
    overrides = read_overrides(arguments.overrides, methods)
    folder, scored = work / "short", names
    if arguments.more:
        folder, scored = work / "more", sorted(path.name.partition(".")[0] for path in MORE.glob("*.annotations.npz"))
    clips = {"videos": str(MORE)} if arguments.more else inputs(folder, arguments.size, names)
    config = {**clips, "methods": methods, "overrides": overrides}
    means, details = accuracy(run_workflow(folder, config, cores, arguments.snakemake).results, methods, scored)
    parts, notes = [means], [f"Accuracy: mean of {len(scored)} clips, 32 frames, shorter side {arguments.size}."]
    sections = [details]
    if arguments.scenes:
        sections.append(scenes.measure(work / "scenes", methods, overrides, cores))
    if not arguments.no_speed:
        table, note = speed(work / "speed", arguments.clip, methods, overrides, cores, arguments.long)
        parts, notes = [table, *parts], [*notes, note]
    line = provenance()
    tables = [f"{line}\n\n{table}" for table in (merged(parts, methods), *sections)]
    return "\n\n".join([" ".join(notes), *tables])


def main() -> None:
    """The command line."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--methods", nargs="+", default=["chain", "quick", "best"], metavar="PRESET")
    parser.add_argument("--videos", nargs="+", default=list(NAMES), choices=NAMES, metavar="NAME", help="default: all")
    parser.add_argument("--size", type=int, choices=(256, 480), default=480, help="shorter side, for accuracy")
    parser.add_argument("--more", action="store_true", help="score the 8 further clips instead")
    parser.add_argument("--long", action="store_true", help="also time a clip in full length")
    parser.add_argument("--scenes", action="store_true", help="also the rendered scenes")
    parser.add_argument("--no-speed", action="store_true", help="accuracy only")
    parser.add_argument("--clip", default="goat", choices=NAMES, metavar="NAME", help="for speed (default: goat)")
    parser.add_argument("--cores", type=int, default=2)
    parser.add_argument(
        "--work", type=Path, help="folder for inputs and results (default: benchmarks/out/tracking-SIZE)"
    )
    parser.add_argument("--snakemake", default="", help="further arguments for the snakemake of the accuracy runs")
    add_overrides(parser)
    arguments = parser.parse_args()
    provide_data()
    work = (arguments.work or ROOT / "benchmarks" / "out" / f"tracking-{arguments.size}").resolve()
    page = measure(arguments, work)
    atomic.write_text(work / "table.md", page + "\n")
    print(f"{page}\n\nWritten to {work / 'table.md'}")


if __name__ == "__main__":
    main()
