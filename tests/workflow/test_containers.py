"""From a LeRobot folder to batches, as the manual shows; containers with shards, without them and in Python."""

import os

import numpy as np
import pandas
import pytest

import everypoint
from everypoint.dataset.unpacking import unpack_clip
from tests.plugins import page_blocks, run_script
from tests.unit.data.video import containers
from tests.unit.data.video.clips import pattern
from tests.workflow.zygote import forking_python

pytestmark = pytest.mark.slow
EPISODES = [
    {"top": pattern(6 + number, 48, 64, number), "wrist": pattern(6 + number, 32, 32)} for number in range(3)
]  # which move up by 1 px per frame


def test_the_example_and_an_appended_episode(workspace, monkeypatch):
    work = workspace()
    code = page_blocks("python", "datasets.md")[1]
    assert len(list(filter(None, code.splitlines()))) <= 15
    options = "methods: [chain]\nqueries: {grid: 4, every: 1, horizon: 17}\nshards: {overlays: 1}"
    (work.folder / "grids.yaml").write_text(options)
    (command := work.videos / "everypoint").write_text(f'#!/bin/sh\nexec {forking_python()} -m everypoint "$@"\n')
    command.chmod(0o755)
    monkeypatch.chdir(work.folder)
    monkeypatch.setenv("PATH", str(command.parent), prepend=os.pathsep)
    finished = []
    for episodes in (EPISODES[:2], EPISODES[2:]):
        containers.lerobot_v3(work.folder / "robot", episodes)
        _, frames, actions, futures = run_script(code, work.folder, "frames", "action", "future")
        finished.append(pandas.read_parquet("results/clips/chain")["finished"].tolist())
    assert finished[1][:4] == finished[0]
    assert futures.shape == (6 + 7 + 8, 16, 12, 2)
    for frame, (episode, t), future in zip(frames, actions.int(), futures):
        assert np.array_equal(frame, EPISODES[episode]["top"][t])
        assert float(future[-1, :, 1].median()) == pytest.approx(24 - int(5 + episode - t), abs=0.4)  # under a frame
    assert "data:video/mp4" in (work.results / "report.html").read_text()
    assert everypoint.open_dataset("results").find(
        episode=episode, camera=containers.PREFIX + "top"
    ).episode_frames.tolist() == list(range(8))


def test_all_entry_points_give_the_same_tracks(workspace, tmp_path):
    work, points = workspace(), {"random": 20, "moving": 0.5}
    for write in (containers.libero, containers.webdataset, containers.lerobot_v3):
        write(work.videos / write.__name__, [{"top": EPISODES[0]["top"]}])
    keys = {"methods": ["draft"], "queries": points, "overlay": {"enabled": False}}
    for own in ({}, {"results": "sharded", "shards": {"size": 2}}):
        work.configure(**keys | own)
        work.finished()
    dataset = everypoint.open_dataset(work.folder / "sharded", frames=True)
    expected = everypoint.track(EPISODES[0]["top"], preset="draft", **points)
    for clip, tracks in zip(everypoint.list_clips(work.videos), dataset, strict=True):
        assert np.array_equal(tracks.xy, expected.xy)
        assert np.array_equal(
            everypoint.load_tracks(work.results / clip.name / "tracks/draft/tracks.npz").xy, tracks.xy
        )
        viewed = everypoint.open_clip(unpack_clip(work.folder / "sharded", clip.name, tmp_path), "draft")
        assert np.array_equal([tracks.frames, viewed.frames[:]], [expected.frames] * 2)
    table = pandas.read_parquet(work.folder / "sharded/clips/draft").fillna({"task": "", "list_status": ""})
    assert table[["task", "list_status"]].to_numpy().tolist() == [["stir", ""], ["stir", ""], ["", "success"]]
