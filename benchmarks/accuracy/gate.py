"""What a change does to the tracks: this checkout beside an earlier commit, each on one core. ``make accuracy``.

    python benchmarks/accuracy/gate.py [COMMIT]
    python benchmarks/accuracy/gate.py HEAD --overrides '{quick: {focus: false}}'    # only this checkout gets them
    python benchmarks/accuracy/gate.py --mirrored    # this checkout on mirrored clips, which must pass
    python benchmarks/accuracy/gate.py --noise       # the table from which the tolerances come

It fails if a tracker's mean AJ over the clips under ``gate`` in suites.yaml falls by more than three standard errors.
Mirroring changes nothing of a tracker's quality, so its effect on single clips measures their noise.
Tracks are stored in benchmarks/out/gate under a digest of the whole package. Delete that folder to compare times.
"""

import argparse
import json
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from benchmarks.accuracy.clips import is_available, members, write_clips
from benchmarks.accuracy.scores import Scores
from benchmarks.common.runs import ROOT, add_overrides, markdown, options_of, read_overrides
from benchmarks.workflow import digests, jobs, tracking
from benchmarks.workflow.plan import STORE, Plan
from benchmarks.workflow.records import RESULTS, git, read_rows
from benchmarks.workflow.suites import Suite, catalogue
from everypoint.config.load import deep_merge

STANDARD_ERRORS = 3
NOISE = "root mean square"  # the column of results/noise.csv
OF_DAVIS = ("whole", "short")  # sources of clips

Run = dict[str, dict[str, Scores]]  # by tracker and clip


class Side(NamedTuple):
    """One of the two things that are compared."""

    checkout: Path = ROOT
    mirrored: bool = False
    overrides: dict[str, Any] | None = None
    left_out: tuple[str, ...] = ()  # sources of clips

    def suites(self) -> list[Suite]:
        """The gate's suites, with the clips that this machine has."""
        suites = []
        for suite in catalogue().gate:
            kept = [of for of in suite.clips if is_available(of) and of.source not in self.left_out]
            if clips := [of.model_copy(update={"mirrored": self.mirrored}) for of in kept]:
                suites.append(suite.model_copy(update={"clips": clips}))
        return suites

    def measure(self) -> Run:
        """Track and score the clips that :meth:`suites` names, which must have been written."""
        package = digests.package_digest(self.checkout)
        run: Run = {}
        for suite in self.suites():
            clips = Plan(catalogue()).clips_folder(suite)
            for name in suite.trackers:
                tracker = catalogue().trackers[name]
                options = deep_merge(tracker.options, options_of(tracker.preset, self.overrides or {}))
                tracks = STORE / "gate" / name / digests.digest([package, options, clips.name])
                tracking.track(clips, tracks, tracker.model_copy(update={"options": options}), self.checkout)
                for clip, *_ in members(suite.clips):
                    scores, _ = jobs.scores_of(clips / f"{clip}.npz", tracks / f"{clip}.npz", suite.scores)
                    run.setdefault(name, {})[clip] = scores
        return run


def commit_before() -> str:
    """Where this work left main. On main itself: the last commit if there are changes, else the one before."""
    for main in ("origin/main", "main"):
        if (base := git("merge-base", "HEAD", main)) not in (b"", git("rev-parse", "HEAD")):
            return base.decode()[:10]
    return "HEAD" if git("diff", "--name-only", "HEAD") else "HEAD~1"


def earlier_checkout(commit: str | None, folder: Path) -> Path:
    """Unpack the package of a commit, by default of :func:`commit_before`.

    If git has no earlier commit, return this checkout.
    """
    earlier = commit or commit_before()
    if tracking.unpack_package(earlier, folder):
        print(f"{earlier} -> this checkout", flush=True)
        return folder
    if commit:
        sys.exit(f"accuracy: git has no commit {commit}")
    print("git has no earlier commit, so this checkout is compared with itself", flush=True)
    return ROOT


def training_sources(checkout: Path) -> tuple[str, ...]:
    """The sources of clips from which a checkout's weights have learned. Its scores on them would be too high.

    Weights with a record of their training have learned from none of the gate's clips, and all others from DAVIS.
    """
    regressions = checkout / "everypoint" / "trackers" / "confidence" / "weights.json"
    return () if "training" in json.loads(regressions.read_text(encoding="utf-8")) else OF_DAVIS


def measure_both(before: Side, now: Side) -> tuple[Run, Run]:
    """Measure two sides at the same time, so that they meet the same load."""
    for suite in (*before.suites(), *now.suites()):
        write_clips(suite.clips, Plan(catalogue()).clips_folder(suite))
    with ThreadPoolExecutor(2) as pool:
        first, second = pool.map(Side.measure, (before, now))
    return first, second


def changes(before: dict[str, Scores], now: dict[str, Scores]) -> dict[str, float]:
    """The change of AJ on each clip."""
    return {clip: now[clip]["aj"] - scores["aj"] for clip, scores in before.items()}


def noise_table(plain: Run, mirrored: Run) -> str:
    """How much mirroring changes AJ."""
    rows = []
    for name in plain:
        moved = np.array(list(changes(plain[name], mirrored[name]).values()))
        noise = np.sqrt(np.mean(moved**2))
        figures = np.abs(moved).max(), noise, moved.mean(), tolerance(noise, len(moved))
        rows.append([f"`{name}`", str(len(moved)), *(f"{figure:.2f}" for figure in figures)])
    return markdown(["tracker", "clips", "largest change", NOISE, "change of the mean", "tolerance"], rows)


def tolerance(noise: float, clips: int) -> float:
    """The fall of a mean that chance hardly explains, if each clip's AJ changes independently by ``noise``."""
    return STANDARD_ERRORS * noise / np.sqrt(clips)


def verdict(before: Run, now: Run, noise: dict[str, float]) -> tuple[str, list[str]]:
    """The comparison as a table, and the trackers whose mean has fallen."""
    rows, fallen = [], []
    for name in before:
        moved = changes(before[name], now[name])
        worst, mean = min(moved, key=moved.__getitem__), np.mean(list(moved.values()))
        allowed = tolerance(noise[name], len(moved))
        if not mean >= -allowed:  # also if it is NaN
            fallen.append(name)
        totals = [
            " -> ".join(f"{summary([of[column] for of in run[name].values()]):.1f}" for run in (before, now))
            for column, summary in (("aj", np.mean), ("seconds", np.sum), ("megabytes", np.max))
        ]
        cells = f"{mean:+.2f}", f"{allowed:.2f}", f"{worst} {moved[worst]:+.1f}"
        rows.append([name, str(len(moved)), totals[0], *cells, *totals[1:]])
    header = ["tracker", "clips", "AJ", "change", "tolerance", "worst clip", "processor seconds", "peak MB"]
    return markdown(header, rows), fallen


def main() -> None:
    """Print the table, and fail if a mean has fallen."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    other = parser.add_mutually_exclusive_group()
    other.add_argument("commit", nargs="?")
    other.add_argument("--mirrored", action="store_true")
    other.add_argument("--noise", action="store_true")
    add_overrides(parser)
    given = parser.parse_args()
    presets = [catalogue().trackers[name].preset for suite in catalogue().gate for name in suite.trackers]
    now = Side(mirrored=given.mirrored or given.noise, overrides=read_overrides(given.overrides, presets))
    with tempfile.TemporaryDirectory() as folder:
        earlier = ROOT if now.mirrored else earlier_checkout(given.commit, Path(folder))
        if earlier != ROOT and not now.overrides and digests.package_digest(earlier) == digests.package_digest():
            print("The package is unchanged, and so are its tracks.")
            return
        if left_out := training_sources(earlier):
            print("The earlier weights have learned from DAVIS, so its clips are left out.", flush=True)
        runs = measure_both(Side(earlier, left_out=left_out), now._replace(left_out=left_out))
    if given.noise:
        print(noise_table(*runs))
        return
    noise = {row["tracker"].strip("`"): float(row[NOISE]) for row in read_rows(RESULTS / "noise.csv")}
    table, fallen = verdict(*runs, noise)
    print(table)
    if fallen:
        sys.exit(f"accuracy: the mean AJ has fallen for {', '.join(fallen)}")


if __name__ == "__main__":
    main()
