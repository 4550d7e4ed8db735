"""Time of the first `make demo` or `make test` in a fresh clone, optionally beside another commit. Needs Linux.

    python benchmarks/speed/first_run.py demo
    python benchmarks/speed/first_run.py test COMMIT

The clones lack uncommitted changes. They compile their bytecode and numba's loops, but use this environment and the
cached weights. Both start at the same time, so they meet the same load; measure elapsed times without a second commit.
Like a newcomer, they have no shared data unless EVERYPOINT_SHARED is set. Their logs go to benchmarks/out/first-run.
"""

import argparse
import contextlib
import ctypes
import os
import resource
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import NamedTuple

from benchmarks.common.runs import ROOT, markdown, provenance

LOGS = ROOT / "benchmarks" / "out" / "first-run"
PR_SET_CHILD_SUBREAPER = 36  # of prctl(2)


class Timing(NamedTuple):
    """One call of make, in seconds."""

    status: int
    processor: float
    elapsed: float
    first_tracks: float | None  # when the demo had written them


def first_run(target: str, commit: str, log: Path) -> Timing:
    """Make ``target`` in a new clone of ``commit``. Call it once per process, since it counts all children."""
    # Servers of forks can outlive their parent. This process adopts them, or their time would be missing.
    if ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0):
        raise OSError("this process cannot adopt orphans")
    with tempfile.TemporaryDirectory() as folder, log.open("wb") as output:
        clone = Path(folder, "everypoint")
        subprocess.run(["git", "clone", "--quiet", "--no-checkout", ROOT, clone], check=True)
        subprocess.run(["git", "checkout", "--quiet", commit], cwd=clone, check=True)
        environment = os.environ | {"PYTHONPATH": str(clone), "PYTHONDONTWRITEBYTECODE": ""}
        del environment["EVERYPOINT_REGISTRY"]  # benchmarks set it, and a newcomer does not
        command = ["make", target, f"BIN={Path(sys.executable).parent}", "--assume-old=.venv/stamp"]
        seconds_before, start = processor_seconds_of_children(), time.time()
        status = subprocess.run(command, cwd=clone, env=environment, stdout=output, stderr=output).returncode
        elapsed, video = time.time() - start, clone / "demo" / "first-tracks.mp4"
        first_tracks = video.stat().st_mtime - start if video.exists() else None
        return Timing(status, processor_seconds_of_children() - seconds_before, elapsed, first_tracks)


def processor_seconds_of_children() -> float:
    """Wait for all children of this process, and return the time that they and their children have used."""
    with contextlib.suppress(ChildProcessError):
        while True:
            os.wait()
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def main() -> None:
    """Print one row per commit."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("target", choices=("demo", "test"))
    parser.add_argument("other", nargs="?", metavar="COMMIT")
    given = parser.parse_args()
    commits = ["HEAD", given.other] if given.other else ["HEAD"]
    logs = [LOGS / f"{given.target}-{name}.log" for name in ("own", "other")]
    LOGS.mkdir(parents=True, exist_ok=True)
    heading = provenance()
    with ProcessPoolExecutor(len(commits), max_tasks_per_child=1) as pool:
        timings = list(pool.map(first_run, [given.target] * len(commits), commits, logs))
    rows = [["" if value is None else f"{value:.0f}" for value in timing] for timing in timings]
    header = ["exit status", "processor seconds", "elapsed seconds", "first tracks after"]
    if given.other:
        header, rows = ["clone of", *header], [[commit, *row] for commit, row in zip(commits, rows, strict=True)]
    print(heading, markdown(header, rows), sep="\n\n")
    if any(timing.status for timing in timings):
        sys.exit(f"make {given.target} has failed, so these times do not count; see {LOGS}")
    if given.other:
        print(f"\nHEAD takes {timings[0].processor / timings[1].processor:.2f} of the other's processor time.")


if __name__ == "__main__":
    main()
