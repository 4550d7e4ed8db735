"""What shards cost: planning, the start of a job, and a job beside a loop in Python.

    python benchmarks/speed/shards.py plan 1000 100000    dry runs of so many clips, and the start of one cluster job
    python benchmarks/speed/shards.py job 200             one shard of so many clips beside `everypoint.track` in a loop

Seconds are processor time, with that of all child processes.
"""

import argparse
import os
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import numpy as np
import psutil
import yaml

from benchmarks.common.runs import ROOT, markdown, provenance
from everypoint.data.scenes.presets import preset
from everypoint.data.scenes.render import render
from everypoint.data.video.writing.encode import write_mp4
from everypoint.pipeline.plan.shards.estimate import Estimator
from everypoint.pipeline.plan.shards.orders import Order
from everypoint.pipeline.plan.shards.planner import plan_shards
from everypoint.pipeline.plan.shards.workflow import RUN, plan_without_videos

SIZE, PER_FOLDER = 200, 1000
SNAKEMAKE = [sys.executable, "-m", "snakemake", "--snakefile", str(ROOT / "Snakefile"), "--configfile", "my.yaml"]
LOOP = "import everypoint, glob, sys\nfor path in glob.glob('videos/*/*'): everypoint.track(path, preset=sys.argv[1])"
JOB = (
    "import everypoint.pipeline.jobs.startup\nfrom everypoint.pipeline.shards.job import run\n"
    "run(results='results', output='results/.work/run/{}.00000.done', device='cpu', threads=1)"
)


class Measured(NamedTuple):
    """One command. ``megabytes`` is the memory of all its processes, twice per second."""

    seconds: float
    peak_mb: float  # of its largest process
    megabytes: list[float]
    lines: int


def measured(command: list[str], folder: Path) -> Measured:
    """Run a command; raises SystemExit with its output if it fails."""
    with tempfile.TemporaryFile() as file:
        process = psutil.Popen(command, cwd=folder, stdout=file, stderr=file, env=os.environ | {RUN: "run"})
        megabytes = []
        while not (ended := os.wait4(process.pid, os.WNOHANG))[0]:
            megabytes.append(_memory([process, *process.children()]))
            time.sleep(0.5)
        file.seek(0)
        output = file.read().decode(errors="replace")
    _, status, used = ended
    if status:
        raise SystemExit(output)
    return Measured(used.ru_utime + used.ru_stime, used.ru_maxrss / 1024, megabytes, len(output.splitlines()))


def _memory(processes: list[psutil.Process]) -> float:
    try:
        return sum(process.memory_info().rss for process in processes) / 2**20
    except psutil.Error:  # one has just ended
        return np.nan


def make_clips(folder: Path, count: int, keys: dict) -> None:
    """A configuration, and hard links to a clip of 8 frames of 96x64, in folders of a thousand."""
    write_mp4(folder / "clip.mp4", render(preset("two_planes", (64, 96), 40), frames=range(8), samples=1), 25.0)
    for number in range(count):
        path = folder / "videos" / f"{number // PER_FOLDER:03d}" / f"{number:06d}.mp4"
        if number % PER_FOLDER == 0:
            (first := path).parent.mkdir(parents=True)
            first.write_bytes((folder / "clip.mp4").read_bytes())
        else:
            os.link(first, path)
    (folder / "my.yaml").write_text(yaml.safe_dump(keys))


def write_first_order(folder: Path, keys: dict) -> None:
    """The order of shard 0, as the driver writes it. Its clips are all in the first folder."""
    places = {"videos": str(folder / "videos" / "000"), "results": str(folder / "results")}
    plan, name = plan_shards(plan_without_videos(keys | places, "benchmark").config, "benchmark"), keys["methods"][0]
    demand = Estimator(plan, here=lambda: False).demand(name, 0)
    order = Order(name, 0, keys, plan.policies[name], demand, plan.pending[name, 0].tasks)
    order.save(folder / "results" / ".work" / "run" / f"{name}.00000.json")


def planning(folder: Path, count: int, method: str) -> dict[str, str]:
    """A dry run, and what the Snakemake of a cluster job does before its command starts."""
    make_clips(folder, count, keys := {"methods": [method], "shards": {"size": SIZE}})
    dry = measured([*SNAKEMAKE, "--cores", "2", "--dry-run"], folder)
    write_first_order(folder, keys)
    one = ["--target-jobs", f"tracks:preset={method},number=00000", "--allowed-rules", "tracks", "--mode", "remote"]
    job = measured([*SNAKEMAKE, "--cores", "1", "--dry-run", *one], folder)
    return {
        "dry run s": f"{dry.seconds:.1f}",
        "MB": f"{dry.peak_mb:.0f}",
        "lines": str(dry.lines),
        "start of a job s": f"{job.seconds:.1f}",
        "its MB": f"{job.peak_mb:.0f}",
    }


def one_job(folder: Path, count: int, method: str) -> dict[str, str]:
    """The script of one job, without Snakemake, and its memory in the second and the last fifth of its time."""
    make_clips(folder, count, keys := {"methods": [method], "shards": {"size": count}})
    write_first_order(folder, keys)
    commands = [sys.executable, "-c", JOB.format(method)], [sys.executable, "-c", LOOP, method]
    with ThreadPoolExecutor() as pool:  # at the same time, so that both meet the same load
        job, loop = pool.map(measured, commands, [folder] * 2)
    _, early, _, _, late = map(np.nanmedian, np.array_split(job.megabytes, 5))
    return {
        "shard s": f"{job.seconds:.1f}",
        "loop s": f"{loop.seconds:.1f}",
        "ratio": f"{job.seconds / loop.seconds:.2f}",
        "early MB": f"{early:.0f}",
        "late MB": f"{late:.0f}",
    }


def main() -> None:
    """Print the table."""
    kinds = {"plan": planning, "job": one_job}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kind", choices=kinds)
    parser.add_argument("clips", type=int, nargs="+")
    parser.add_argument("--method", default="draft")
    arguments, rows = parser.parse_args(), []
    for count in arguments.clips:
        with tempfile.TemporaryDirectory() as folder:
            rows.append({"clips": f"{count:,}"} | kinds[arguments.kind](Path(folder), count, arguments.method))
    print(f"{provenance()}\n\n{markdown(list(rows[0]), [list(row.values()) for row in rows])}")


if __name__ == "__main__":
    main()
