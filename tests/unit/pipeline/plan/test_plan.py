"""What the Snakefile asks: videos, their options, and which file comes from which."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from everypoint.base.artifacts import atomic
from everypoint.errors import ConfigError, InputError
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.plan import STAGES
from everypoint.pipeline.stages.framework.declaration import stage_module


def of(video: str, preset: str = "chain", key: str = "") -> SimpleNamespace:
    return SimpleNamespace(video=video, preset=preset, key=key)


@pytest.fixture
def videos(tmp_path, monkeypatch):
    folder = tmp_path / "videos"
    folder.mkdir()
    (folder / "a.mp4").touch()
    (folder / "b.mov").touch()
    atomic.save_npz(folder / "b.annotations.npz", points=np.zeros((1, 3, 2), np.float32), occluded=np.zeros((1, 3)))
    (folder / "c").mkdir()
    for number in range(3):
        (folder / "c" / f"{number}.png").write_bytes(b"0" * number)
    monkeypatch.chdir(tmp_path)
    return folder


def plan_of(**keys):
    return make_plan(keys, "c.yaml")


def key_of(plan, stage, wildcards):
    return plan.keys.of(plan.step(stage, wildcards)).digest


def besides_frames(plan, stage, wildcards):
    return {name: path for name, path in plan.inputs_of(stage, wildcards).items() if name not in ("frames", "meta")}


def test_chain_reads_flows_only(videos):
    plan = plan_of(methods=["chain"], overrides={"chain": {"flow": {"kind": "raft"}}})
    (key,) = plan.methods["flow"]
    assert plan.inputs_of("tracks", of("a")) == {
        "frames": "results/a/frames/frames.npy",
        "meta": "results/a/frames/video.json",
        "queries": "results/a/queries/queries.npz",
        "flow": [f"results/a/flow/{key}/1of1"],
    }


@pytest.mark.slow_repeats
@pytest.mark.parametrize("method", ["chain", "quick"])
def test_cheap_flows_are_computed_by_the_job_that_tracks(videos, method):
    plan = plan_of(methods=[method, "omnimotion"], overrides={"omnimotion": {"flow": {"kind": "dis"}}})
    assert "flow" not in plan.inputs_of("tracks", of("a", method))
    assert plan.arguments("tracks", of("a", method))["options"]["flow"]["kind"] == "dis"
    (key,) = plan.methods["flow"]  # the matches of the model are made from files
    assert plan.inputs_of("matches", of("a", key=next(iter(plan.jobs["matches"]))))["flow"] == [
        f"results/a/flow/{key}/1of1"
    ]


def test_an_optimiser_reads_all(videos):
    plan = plan_of(methods=["omnimotion"], results="./out/")
    inputs, (key,), (features,) = (
        plan.inputs_of("tracks", of("a", "omnimotion")),
        plan.jobs["matches"],
        plan.methods["features"],
    )
    assert inputs["model"] == "out/a/optimize/omnimotion/model.pt"
    assert plan.inputs_of("optimize", of("a", "omnimotion"))["matches"] == f"out/a/matches/{key}/matches.npz"
    assert besides_frames(plan, "matches", of("a", key=key)) == {
        "flow": [f"out/a/flow/{next(iter(plan.methods['flow']))}/1of1"],
        "features": f"out/a/features/{features}/features.npy",
    }


ALL_SOURCES = {"flow": None, "refine": False, "depth": {"kind": "constant"}, "sparse": {"mutual": {}, "tracks": {}}}


def test_matches_without_flows_come_from_their_sources(videos):
    plan = plan_of(methods=["omnimotion"], overrides={"omnimotion": ALL_SOURCES})
    (key,), (mutual, tracks) = plan.jobs["matches"], plan.jobs["sparse"]
    (features,), (depth,) = plan.methods["features"], plan.methods["depth"]
    assert key.startswith("mutual-")
    assert besides_frames(plan, "matches", of("a", key=key)) == {
        "sparse": [f"results/a/sparse/{source}/matches.npz" for source in (mutual, tracks)]
    }
    assert besides_frames(plan, "sparse", of("a", key=mutual)) == {
        "features": f"results/a/features/{features}/features.npy",
        "depth": f"results/a/depth/{depth}/depth.npy",
    }
    assert besides_frames(plan, "sparse", of("a", key=tracks)) == {}  # the user's file counts by its content
    before = key_of(plan, "sparse", of("a", key=tracks))
    (videos / "a.tracks.npz").write_text("new")
    plan = plan_of(methods=["omnimotion"], overrides={"omnimotion": ALL_SOURCES})
    assert key_of(plan, "sparse", of("a", key=tracks)) != before
    assert set(plan.inputs_of("tracks", of("a", "omnimotion"))) == {"frames", "meta", "model", "queries"}


def test_appearance_of_sparse_rows_needs_features(videos):
    sparse = {"flow": None, "refine": False, "sparse": {"xfeat": {}, "appearance_threshold": 0.2}}
    plan = plan_of(methods=["omnimotion"], overrides={"omnimotion": sparse})
    (key,) = plan.jobs["matches"]
    assert set(besides_frames(plan, "matches", of("a", key=key))) == {"features", "sparse"}


def test_tracks_made_elsewhere_lie_beside_the_video(videos):
    def path(video: str, **tracks) -> str:
        plan = plan_of(methods=["omnimotion"], overrides={"omnimotion": {"sparse": {"tracks": tracks}}})
        (key,) = plan.jobs["sparse"]
        return str(plan.arguments("sparse", of(video, key=key))["file"])

    assert path("a") == "videos/a.tracks.npz"
    assert path("c") == "videos/c.tracks.npz"
    assert path("a", file="x/{video}/t.npz") == "x/a/t.npz"


def test_depth_files_are_known_by_names_and_sizes(videos):
    def folder(video: str, **options):
        plan = plan_of(methods=["omnimotion-depth"], overrides={"all": {"depth": {"kind": "file", **options}}})
        (key,) = plan.methods["depth"]
        return str(plan.arguments("depth", of(video, key=key))["folder"]), key_of(plan, "depth", of(video, key=key))

    (videos / "d" / "color").mkdir(parents=True)
    (videos / "d" / "color" / "0.jpg").touch()
    (videos / "d" / "raw_depth" / "depth").mkdir(parents=True)
    before = folder("d")
    assert before[0] == "videos/d"
    (videos / "d" / "raw_depth" / "depth" / "0.npy").write_bytes(b"12")
    assert folder("d") != before
    assert folder("a")[0] == "None"  # a video file contains nothing else
    assert folder("a", folder="old/{video}/x")[0] == "old/a/x"


def test_only_annotated_videos_are_evaluated_and_only_wanted_overlays_drawn(videos):
    plan = plan_of(methods=["chain"], overlay={"enabled": False})
    tracks = "tracks/chain/tracks.npz", "tracks/chain/tracks.csv"
    assert [item.inside for item in plan.made("a")] == ["frames/video.json", *tracks]
    assert [item.inside for item in plan.made("b")] == ["frames/video.json", *tracks, "evaluate/chain/metrics.json"]
    assert [item.inside for item in plan_of(methods=["chain"]).made("a")][3:] == [
        "overlay/chain/overlay.mp4",
        "overlay/chain/trails.mp4",
    ]


def test_options_of_one_video_and_of_one_shot(videos):
    plan = plan_of(
        methods=["chain"],
        frames={"stride": 2, "on_cut": "split"},
        per_video={"a": {"frames": {"start": 3}}, "a-shot02": {"queries": {"grid": 5}}},
    )
    assert plan.arguments("frames", of("a"))["options"]["start"] == 3
    assert plan.arguments("frames", of("a-shot02"))["options"]["stride"] == 2
    assert plan.arguments("frames", of("b"))["options"]["start"] == 0
    assert [plan.arguments("queries", of(name))["options"]["grid"] for name in ("a", "a-shot01", "a-shot02")] == [
        32,
        32,
        5,
    ]


def test_shots(videos):
    plan = plan_of(methods=["chain"], frames={"on_cut": "split"})
    assert plan.videos.parts("a") == ["a"]
    atomic.write_json("results/a/shots/shots.json", {"shots": [[0, 4], [4, 9]]})
    assert plan.videos.parts("a") == ["a-shot01", "a-shot02"]
    assert plan.inputs_of("frames", of("a-shot02")) == {"shots": "results/a/shots/shots.json"}
    assert plan.inputs_of("frames", of("a")) == {}
    assert plan.arguments("frames", of("a-shot02"))["shot"] == 2
    assert plan.arguments("frames", of("a"))["shot"] == 0
    assert plan.arguments("frames", of("a-shot02"))["entry"].name == "a-shot02"
    with pytest.raises(InputError, match="there is no video 'd'; known are a, b, c"):
        plan.videos.parent("d")


def test_a_video_named_like_a_shot_is_a_video(videos):
    (videos / "a-shot01.mp4").touch()
    assert plan_of(methods=["chain"]).videos.parent("a-shot01") == ("a-shot01", 0)
    with pytest.raises(ConfigError, match="a shot of a would have the name of the video a-shot01; rename one"):
        plan_of(methods=["chain"], frames={"on_cut": "split"})


def test_options_that_would_move_the_ends_of_a_shot_are_refused(videos):
    with pytest.raises(
        ConfigError, match=r"per_video\.a-shot01\.frames\.start cannot be set for a shot: .* set it for a"
    ):
        plan_of(methods=["chain"], per_video={"a-shot01": {"frames": {"start": 3, "max_side": 64}}})


def test_sources_are_known_by_content(videos):
    def source(name: str, folder: str | Path = "videos"):
        return key_of(plan_of(methods=["chain"], videos=str(folder)), "frames", of(name))

    before = source("a"), source("c")
    (videos / "c" / "0.png").touch()
    (videos / "c" / ".hidden").touch()
    (videos / "a.mp4").touch()
    assert (source("a"), source("c")) == before
    assert (source("a", videos.absolute()), source("c", videos.absolute())) == before
    (videos / "c" / "0.png").write_bytes(b"123")
    (videos / "a.mp4").write_bytes(b"123")
    assert source("a") != before[0]
    assert source("c") != before[1]


@pytest.mark.slow
def test_files_beside_a_video_count_for_its_queries_alone(videos):
    def both(**queries):
        plan = plan_of(methods=["chain"], queries=queries)
        return key_of(plan, "frames", of("a")), key_of(plan, "queries", of("a"))

    (videos / "a.mask.png").write_bytes(b"1")
    content, beside = both()
    (videos / "a.mask.png").write_bytes(b"2")
    assert both()[0] == content
    assert both()[1] != beside
    ignored = both(mask="ignore")
    (videos / "a.mask.png").write_bytes(b"3")
    assert both(mask="ignore") == ignored


def test_a_table_of_deeplabcut_depends_on_the_crop_and_skeleton_of_its_project(videos):
    def digest(config):
        (videos.parent / "config.yaml").write_text(config)
        return key_of(plan_of(methods=["chain"]), "queries", of("a"))

    crops = "cropping: true\nx1: 1\nx2: 9\ny1: 0\ny2: 9", "video_sets: {a.mp4: {crop: '2, 9, 0, 9'}}"
    configs = ("iteration: 0", *crops, "skeleton: [[nose, tail]]")
    (videos / "a.queries.csv").write_text("t,x,y\n0,1,1\n")
    assert len(set(map(digest, configs))) == 1
    (videos / "a.queries.csv").write_text("scorer,kim,kim\n")
    assert len(set(map(digest, configs))) == 4
    assert digest("iteration: 1") == digest("iteration: 0")
    assert digest(f"{crops[0]}\niteration: 1") == digest(crops[0])


def test_a_misspelt_video_names_the_nearest(videos):
    (videos / "clip.mp4").touch()
    with pytest.raises(ConfigError, match="per_video has the unknown video 'clp', did you mean 'clip'"):
        plan_of(methods=["chain"], per_video={"clp": {}})


def test_beside_a_data_set_the_default_folder_may_be_absent(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(InputError, match="the folder videos does not exist"):
        plan_of(methods=["chain"])
    with pytest.raises(InputError, match="nowhere"):
        plan_of(methods=["chain"], dataset="nowhere.pkl")
    (tmp_path / "davis" / "dog" / "color").mkdir(parents=True)
    (tmp_path / "davis" / "dog" / "color" / "0.jpg").touch()
    (tmp_path / "davis" / "dog.annotations.npz").touch()
    assert list(plan_of(methods=["chain"], dataset="davis").videos.entries) == [
        "dog"
    ]  # a data set that is a folder of images


def test_runtime_names_the_assets_folder(videos):
    assert plan_of(assets="weights").runtime()["assets"] == "weights"


def test_every_stage_has_a_version():
    assert all(stage_module(name).VERSION > 0 for name in STAGES)


@pytest.mark.slow
def test_planning_imports_nothing_heavy():
    code = (
        "import sys; import everypoint.pipeline.plan.plan;"
        "print([name for name in ('torch', 'cv2', 'matplotlib', 'jinja2', 'scipy') if name in sys.modules])"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"


def test_a_video_can_have_fewer_methods(videos):
    plan = plan_of(methods=["chain", "draft"], per_video={"a": {"methods": ["draft"]}})
    assert [{of.key for of in plan.made(video) if of.stage == "tracks"} for video in "ab"] == [
        {"draft"},
        {"chain", "draft"},
    ]
    with pytest.raises(ConfigError, match="per_video.a.methods has 'live'"):
        plan_of(methods=["chain"], per_video={"a": {"methods": ["live"]}})
