"""Whole runs with shards: the manual's example, and the same tracks as a run per video."""

import os
import shutil

import numpy as np
import pytest
from PIL import Image

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.dataset.unpacking import unpack_clip
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.videos import find_videos
from tests.plugins import page_blocks, run_script
from tests.unit.interfaces.viewer.made import in_a_thread
from tests.unit.supervision.long_tracks.made import small
from tests.workflow.conftest import add_mp4, add_scene, frames_of, sha256
from tests.workflow.zygote import forking_python

pytestmark = pytest.mark.slow
MODEL = "motion-model"


@pytest.fixture(scope="module")
def example(workspace):
    """The folder in which the example of the manual has run, and its last batch."""
    work = workspace()
    add_mp4(work.videos, "long", frames_of("two_planes", 8))
    (work.videos / "cut.mp4").write_bytes((work.videos / "long.mp4").read_bytes()[:600])
    (work.folder / "points.csv").write_text("t,x,y,id\n3,30,20,nose\n")
    rows = "videos/long.mp4;;;;\nvideos/long.mp4;part;2;5;points.csv\nvideos/cut.mp4;;;;\nvideos/gone.mp4;;;;\n"
    (work.folder / "clips.csv").write_text("path;name;start;end;queries\n" + rows)
    (work.folder / "workflow_config.yaml").write_text("queries: {grid: 3}\nshards: {overlays: 1}")
    code = page_blocks("python", "datasets.md")[0]
    assert len(code.splitlines()) <= 15
    assert "num_workers=2" in code
    (command := work.videos / "everypoint").write_text(f'#!/bin/sh\nexec {forking_python()} -m everypoint "$@"\n')
    command.chmod(0o755)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", str(command.parent), prepend=os.pathsep)
        _, work.batch = run_script(code, work.folder, "batch")
    return work


def test_the_example_goes_from_a_list_to_a_batch(example):
    batch = example.batch
    part = batch["name"].index("part")
    assert batch["xy"].shape == (2, 8, 6, 2)
    assert batch["valid"][part].sum() == 3
    assert batch["xy"][part, 1, 0].tolist() == [30, 20]
    assert everypoint.open_dataset(example.results).failures["name"].to_pylist() == ["cut", "gone"]
    assert (example.results / "report.html").read_text().count("data:video/mp4;base64,") == 2
    assert not (example.results / ".work").exists()


def test_a_second_run_has_nothing_to_do_and_one_without_shards_is_refused(example):
    again = example.command("run", "clips.csv", "--methods", "draft", "--shard-size", "200")
    assert again.returncode == 0
    assert "Nothing to do.\ndraft: 2 of 4 clips have tracks, 2 failed.\n  cut: cut.mp4 cannot be read" in again.stdout
    assert "results of a run with shards" in example.command("run", "videos").stderr


def test_frames_are_decoded_for_training_and_for_the_viewer(example, tmp_path):
    dataset = everypoint.open_dataset(example.results, frames=True)
    frames = everypoint.open_clip(example.videos / "long.mp4", "draft").frames
    assert np.array_equal(dataset.collate(list(dataset))["frames"][1, :3], frames[2:5])
    viewer = Opened(find_videos(unpack_clip(example.results, "part", tmp_path))[0], 0, in_a_thread)
    try:
        assert np.array_equal(viewer.footage.frames[0], frames[2])
        assert np.array_equal(viewer.run.tracks("draft").xy, dataset["part"].xy)
    finally:
        viewer.close()


@pytest.fixture(scope="module")
def per_video(workspace):
    """A finished run without shards, of a clip with ground truth and of a range of one with a mask."""
    overrides = {"quick": {"features": None, "flow": {"quality": "ultrafast"}}, MODEL: small(MODEL, 3, refine=False)}
    videos = ["videos/scene", {"path": "videos/masked.mp4", "name": "masked", "start": 1, "end": 5}]
    work = workspace(methods=[*overrides], overrides=overrides, videos=videos, seed=3, frames={"max_side": 80})
    add_scene(work.videos, "scene", frames=4)
    add_mp4(work.videos, "masked", frames_of("two_planes", 6))
    Image.fromarray(np.uint8(255 * np.tri(64, 96))).save(work.videos / "masked.mask.png")
    work.finished()
    return work


def test_shards_give_the_bytes_and_scores_of_a_run_per_video(per_video):
    shards = "--config", "results=sharded", "shards={size: 2}"
    dry = per_video.finished("-n", *shards)
    assert "2 clips in 1 shard" in dry.output
    assert not dry.jobs  # which would be thousands of lines
    assert not (per_video.folder / "sharded").exists()
    assert per_video.finished(*shards).rules == ["report", "tracks", "tracks"]
    for preset in ("quick", MODEL):
        dataset = everypoint.open_dataset(per_video.folder / "sharded", preset)
        for name in ("scene", "masked"):
            dataset[name].save(read := per_video.folder / "read.npz")
            assert sha256(read) == sha256(per_video.tracks(name, preset)), (preset, name)
        scores = atomic.read_json(per_video.results / "scene" / "evaluate" / preset / "metrics.json")
        assert dataset.table["average_jaccard"].to_pylist() == [scores["modes"]["strided"]["average_jaccard"], None]


@pytest.mark.parametrize("preset", ["quick", MODEL])
def test_a_run_without_shards_opens_as_the_same_data_set(per_video, preset):
    folders = per_video.results, per_video.folder / "sharded"
    plain, sharded = (everypoint.open_dataset(of, preset, frames=True).select(["scene", "masked"]) for of in folders)
    columns = ["name", "source", "frames", "points", "confidence", "moving", "average_jaccard"]
    assert plain.table.select(columns).equals(sharded.table.select(columns))
    np.testing.assert_equal(
        *({key: np.asarray(of) for key, of in d.collate(list(d)).items()} for d in (plain, sharded))
    )


def test_tracks_outlive_their_deleted_frames_and_queries(per_video):
    for stage in ("frames", "queries", "long_tracks", "logs"):
        shutil.rmtree(per_video.results / "scene" / stage)
    assert per_video.finished().rules == ["frames", "queries", "report"]
    assert not per_video.finished("-n").jobs
    changed = per_video.finished("-n", "--config", "evaluate={query_stride: 2}").jobs
    assert {"queries scene", "tracks scene quick", f"tracks scene {MODEL}"} <= set(changed)
