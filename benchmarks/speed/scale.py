"""Time and memory that Snakemake needs to plan a run of many videos.

    python benchmarks/speed/scale.py 100 1000 [--methods quick draft]

Each folder holds hard links to one clip of three frames. The columns are: a first dry run, which reads the header of
every video; a second one, which remembers them; and the plan for one file, which every job on a cluster makes when it
starts. Seconds are processor time.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

import numpy as np
import yaml

from benchmarks.common.runs import ROOT, markdown, provenance
from everypoint.data.video.writing.encode import write_mp4


class Measured(NamedTuple):
    """One dry run."""

    seconds: str
    megabytes: str
    output: str


def dry_run(folder: Path, *targets: str) -> Measured:
    """Plan the workflow with ``my.yaml`` of a folder; raises SystemExit with Snakemake's output if that fails."""
    command = [sys.executable, "-m", "snakemake", "--snakefile", str(ROOT / "Snakefile"), "--configfile", "my.yaml"]
    command += ["--cores", "2", "--dry-run", "--quiet", "rules", "--", *targets]
    with tempfile.TemporaryFile() as file:
        process = subprocess.Popen(command, cwd=folder, stdout=file, stderr=subprocess.STDOUT)
        _, status, used = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)  # it has been waited for
        file.seek(0)
        output = file.read().decode(errors="replace")
    if status:
        raise SystemExit(output)
    return Measured(f"{used.ru_utime + used.ru_stime:.1f}", f"{used.ru_maxrss / 1024:.0f}", output)


def measure(count: int, methods: list[str]) -> list[str]:
    """One row: a folder of ``count`` videos."""
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        (folder / "videos").mkdir()
        write_mp4(folder / "clip.mp4", iter(np.zeros((3, 32, 32, 3), np.uint8)), 25.0)
        for number in range(count):
            os.link(folder / "clip.mp4", folder / "videos" / f"v{number:05d}.mp4")
        (folder / "my.yaml").write_text(yaml.safe_dump({"methods": methods}))
        first, again = dry_run(folder), dry_run(folder)
        one = dry_run(folder, "results/v00000/frames/frames.npy")
    jobs = re.search(r"^total\s+(\d+)", again.output, re.MULTILINE)
    total = jobs[1] if jobs else "?"
    return [str(count), total, first.seconds, again.seconds, again.megabytes, one.seconds, one.megabytes]


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("videos", type=int, nargs="+")
    parser.add_argument("--methods", nargs="+", default=["quick"])
    arguments = parser.parse_args()
    header = ["videos", "jobs", "first plan s", "second plan s", "MB", "one job's plan s", "its MB"]
    rows = [measure(count, arguments.methods) for count in arguments.videos]
    print(f"{provenance()}\n\n{markdown(header, rows)}")


if __name__ == "__main__":
    main()
