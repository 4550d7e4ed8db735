"""Shards on two nodes, with broken files, a killed job and a killed driver. EVERYPOINT_LONG_TESTS=1: 1,000 clips."""

import os
import re
import shutil

import pyarrow.parquet as pq
import pytest

import everypoint
from everypoint.base.artifacts.journal import read_records
from everypoint.dataset.layout import Layout
from tests.slurm.cluster import NODES
from tests.workflow.conftest import add_mp4, frames_of, sha256

pytestmark = pytest.mark.slurm
CLIPS, SIZE = (1000, 200) if os.environ.get("EVERYPOINT_LONG_TESTS") else (120, 40)
BROKEN, ADDED, DIFFERENT = 10, 20, 7
KEYS = {"methods": ["draft"], "queries": {"grid": 2}, "overrides": {}}
TWO_PER_NODE = "--set-resources", "tracks:cpus_per_task=3"


def name(number):
    return f"clip{number:04d}"


def journaled(layout, shard):
    """When each clip in a shard's journal was finished."""
    rows = (record.header for record in read_records(layout.journal(shard)))
    return {row["name"]: row["finished"] for row in rows if row["status"] == "done"}


def finished(dataset):
    return dict(zip(dataset.names, dataset.table["finished"].to_pylist()))


def test_every_good_clip_is_there_once_and_more_clips_cost_only_themselves(workspace, cluster):
    run, per_video = workspace(**KEYS, shards={"size": SIZE}), workspace(**KEYS)
    layout, broken = Layout(run.results, "draft"), range(9, CLIPS, CLIPS // BROKEN)
    for number in range(DIFFERENT):
        add_mp4(run.videos, name(number), frames_of("two_planes", 10)[number : number + 3, :32, :32])
    for number in range(DIFFERENT, CLIPS):
        data = (run.videos / f"{name(number % DIFFERENT)}.mp4").read_bytes()
        (run.videos / f"{name(number)}.mp4").write_bytes(data[:500] if number in broken else data)

    run.submit(*TWO_PER_NODE)
    run.job("tracks draft 00000")
    run.until(lambda: len(journaled(layout, 0)) >= 5, "five clips")
    saved = journaled(layout, 0)
    tries = run.submissions("tracks draft 00000")
    cluster.call("scancel", "--signal=KILL", tries[-1])
    logs = "".join(log.read_text() for log in run.results.glob("logs/*.log"))
    run.job("tracks draft 00000", tries=len(tries) + 1)
    run.kill()
    saved |= journaled(layout, 0) | journaled(layout, 1)
    logs += "".join(log.read_text() for log in run.results.glob("logs/*.log"))
    output = run.on_slurm(*TWO_PER_NODE).output

    good = [name(number) for number in range(CLIPS) if number not in broken]
    dataset = everypoint.open_dataset(run.results)
    assert set(re.findall(r"SLURM job \d+ on (\w+)", logs)) == set(NODES)
    assert dataset.names == good
    assert dataset.failures["name"].to_pylist() == list(map(name, broken))
    assert f"{len(good):,} of {CLIPS:,} clips have tracks, {BROKEN} failed" in output
    assert saved.items() <= finished(dataset).items()  # not tracked again
    rows = pq.read_table(run.results / "tracks" / "draft")["name"].to_pylist()
    assert sorted(rows) == [clip for clip in good for _ in range(3 * 4)]  # frames and points
    assert len(list(run.results.rglob("*"))) <= max(26, CLIPS // 20)

    sample = [good[0], good[5], good[-1]]
    for clip in sample:
        shutil.copy(run.videos / f"{clip}.mp4", per_video.videos)
    per_video.finished()
    for clip in sample:
        dataset[clip].save(run.folder / "read.npz")
        assert sha256(run.folder / "read.npz") == sha256(per_video.tracks(clip, "draft"))

    files = {path: path.stat().st_mtime_ns for path in run.results.glob("*/draft/*.parquet")}
    for number in range(ADDED):
        shutil.copy(run.videos / f"{name(0)}.mp4", run.videos / f"added{number}.mp4")
    assert run.on_slurm(modules=None).jobs == ["report", f"tracks draft {CLIPS // SIZE:05d}"]
    assert {path: path.stat().st_mtime_ns for path in files} == files
    assert everypoint.open_dataset(run.results).names == good + [f"added{number}" for number in range(ADDED)]
