"""What the rules of ``benchmarks/Snakefile`` do besides tracking: score, and run a script."""

import json
import os
import shlex
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from benchmarks.accuracy.clips import Labels, members
from benchmarks.accuracy.scores import SCORES, Comparison, Scores
from benchmarks.common.runs import ROOT, first_table
from benchmarks.workflow import digests
from benchmarks.workflow.plan import Part, Plan
from benchmarks.workflow.records import Row, origin, write_rows
from benchmarks.workflow.tracking import ONE_THREAD


def scores_of(clip: Path, tracks: Path, functions: Sequence[str]) -> tuple[Scores, Row]:
    """The scores, the size and the cost of a clip's stored tracks, and their origin."""
    with np.load(tracks) as file:
        found = Comparison(Labels.load(clip), file["xy"], file["visible"], file["confidence"])
        scores = {name: value for function in functions for name, value in SCORES[function](found).items()}
        scores |= {"frames": len(found.xy), "seconds": float(file["seconds"]), "megabytes": float(file["megabytes"])}
        return scores, json.loads(str(file["origin"]))


def score(plan: Plan, part: Part) -> None:
    """Write one row per clip of a suite from a tracker's stored tracks."""
    suite, rows = plan.catalogue.suites[part.name], []
    clips, tracks = plan.clips_folder(suite), plan.tracks_folder(part)
    for name, *_ in members(suite.clips):
        scores, recorded = scores_of(clips / f"{name}.npz", tracks / f"{name}.npz", suite.scores)
        cells = {column: _cell(value, 4 if column == "seconds" else 2) for column, value in scores.items()}
        rows.append({"tracker": part.tracker, "clip": name, **cells, **recorded, "digest": plan.digest(part)})
    write_rows(plan.rows_file(part), rows)


def _cell(value: float, digits: int) -> str:
    return "" if np.isnan(value) else str(round(value, digits))


def run_script(plan: Plan, part: Part) -> None:
    """Run a script, and write the first table that it prints as rows."""
    script = plan.catalogue.scripts[part.name]
    weights = digests.weights_digest() if script.trackers else ""
    recorded = origin() | {"weights": weights, "digest": plan.digest(part)}
    path, *arguments = shlex.split(script.command)
    command = [sys.executable, str(ROOT / "benchmarks" / path), *arguments]
    printed = subprocess.run(command, cwd=ROOT, env=os.environ | ONE_THREAD, stdout=subprocess.PIPE, check=True).stdout
    write_rows(plan.rows_file(part), [row | recorded for row in first_table(printed.decode())])
