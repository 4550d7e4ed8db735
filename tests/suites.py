"""Which of the expensive suites a change needs. ``python -m tests.suites [all]`` prints their names for ``.ci/run``."""

import subprocess
import sys
from collections.abc import Iterable
from fnmatch import fnmatchcase
from pathlib import Path

ALL = frozenset({"accuracy", "browser", "pips", "slurm", "wine"})
# Patterns of paths, and the suites that a change there needs. The first match counts, and `*` also matches `/`.
# Any other path needs all suites: shared code, locked versions, helpers of tests and new packages.
NEEDS = (
    ("*.md docs/* LICENSE", ""),
    ("tests/slurm/*", "slurm"),
    ("tests/windows/* tests/unit/base/host/test_system.py", "wine"),
    ("tests/unit/interfaces/viewer/*", "browser"),
    ("tests/unit/trackers/trained/pips/* tests/unit/pips_training/* tests/workflow/test_pips*", "pips"),
    ("tests/*/test_*.py tests/guards/* tests/hosts/*", ""),
    ("benchmarks/* training/*", "accuracy"),
    ("everypoint/trackers/trained/pips/* everypoint/pips_training/* pips_training/*", "pips"),
    ("everypoint/trackers/trained/* everypoint/interfaces/napari_plugin/*", ""),
    ("everypoint/interfaces/viewer/*", "browser wine"),
    (
        "everypoint/applications/propagate/* everypoint/applications/segmentation/* everypoint/applications/measure/*",
        "browser",
    ),
    ("everypoint/applications/exports/* everypoint/data/points/*", "browser wine"),
    ("everypoint/evaluate/*", "accuracy pips wine"),
    ("everypoint/motion/training/*", "accuracy pips slurm wine"),
    ("everypoint/motion/* everypoint/supervision/* everypoint/trackers/windows/*", "accuracy browser slurm"),
    ("everypoint/trackers/alignment/* everypoint/trackers/chaining/*", "accuracy"),
    ("everypoint/trackers/confidence/* everypoint/trackers/redetection/*", "accuracy"),
    ("everypoint/correspondences/flow/* everypoint/correspondences/features/*", "accuracy"),
    ("everypoint/trackers/*", "accuracy browser"),
    ("profiles/* rules/* Snakefile", "pips slurm wine"),
)


def suites_for(paths: Iterable[str]) -> frozenset[str]:
    """The suites that changes to these paths need; all of them if no path is known."""
    needed = [_needs(path) for path in paths]
    return frozenset().union(*needed) if needed else ALL


def _needs(path: str) -> frozenset[str]:
    for patterns, suites in NEEDS:
        if any(fnmatchcase(path, pattern) for pattern in patterns.split()):
            return frozenset(suites.split())
    return ALL


def changed_paths(checkout: Path) -> list[str]:
    """The paths that differ from where this work left main, committed or not.

    Empty without commits of its own, as in a fresh clone of main: git cannot tell how many of main's are untested.
    """

    def git(*words: str) -> str:
        return subprocess.run(["git", *words], cwd=checkout, capture_output=True, text=True, check=True).stdout

    for main in ("origin/main", "main"):
        try:
            base = git("merge-base", "HEAD", main)
            if base == git("rev-parse", "HEAD"):
                return []
            changed = git("diff", "--name-only", "--no-renames", "-z", base.strip(), "--")
            return (changed + git("ls-files", "--others", "--exclude-standard", "-z")).split("\0")[:-1]
        except OSError, subprocess.CalledProcessError:
            continue
    return []


if __name__ == "__main__":
    print(*sorted(ALL if sys.argv[1:] == ["all"] else suites_for(changed_paths(Path.cwd()))))  # noqa: T201
