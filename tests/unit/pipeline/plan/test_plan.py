"""What the Snakefile asks: videos, their options, and which file comes from which."""

import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from everypoint.base.artifacts import atomic
from everypoint.errors import ConfigError, InputError
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.stages.framework.declaration import all_stages
from tests.unit.pipeline.plan.made import written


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


def key_of(plan, stage, video):
    return plan.places.key(plan.step(video, stage)).digest


def read_by(plan, stage, name=None, video="a"):
    """By argument, the stages whose results a step reads, besides the frames."""
    inputs = plan.step(video, stage, name).inputs().items()
    return {of: [one.step.stage.name for one in given] for of, given in inputs if of not in ("frames", "meta")}


def test_chain_reads_flows_only(videos):
    plan = plan_of(methods=["chain"], overrides={"chain": {"flow": {"kind": "raft"}}})
    assert read_by(plan, "tracks") == {"queries": ["queries"], "flow": ["flow"]}


@pytest.mark.slow_repeats
@pytest.mark.parametrize("method", ["chain", "quick"])
def test_cheap_flows_are_computed_by_the_job_that_tracks(videos, method):
    plan = plan_of(methods=[method, "omnimotion"], overrides={"omnimotion": {"flow": {"kind": "dis"}}})
    assert "flow" not in read_by(plan, "tracks", method)
    assert "flow" in read_by(plan, "matches")  # the matches of the model are made from files


def test_an_optimiser_reads_all_from_paths_with_keys(videos):
    plan = plan_of(methods=["omnimotion"], results="./out/")
    assert read_by(plan, "tracks")["model"] == ["optimize"]
    assert read_by(plan, "optimize") == {"matches": ["matches"]}
    assert read_by(plan, "matches") == {"flow": ["flow"], "features": ["features"]}
    model, flow = plan.step("a", "optimize"), plan.step("a", "flow")
    assert plan.places.folder(model) == f"out/a/optimize/omnimotion/.{key_of(plan, 'optimize', 'a')}"
    assert plan.places.folder(flow.jobs()[0]) == f"out/a/flow/{flow.name}-{key_of(plan, 'flow', 'a')}/1of1"


ALL_SOURCES = {"flow": None, "refine": False, "depth": {"kind": "constant"}, "sparse": {"mutual": {}, "tracks": {}}}


def test_matches_without_flows_come_from_their_sources(videos):
    plan = plan_of(methods=["omnimotion"], overrides={"omnimotion": ALL_SOURCES})
    mutual, tracks = plan.step("a", "matches").sources()[2:]
    assert plan.step("a", "matches").name.startswith("mutual-")
    assert read_by(plan, "matches") == {"features": ["features"], "sparse": ["sparse", "sparse"]}
    assert read_by(plan, "sparse", mutual.name) == {"features": ["features"], "depth": ["depth"]}
    assert read_by(plan, "sparse", tracks.name) == {}  # the user's file counts by its content
    before = key_of(plan, "matches", "a")
    (videos / "a.tracks.npz").write_text("new")
    plan = plan_of(methods=["omnimotion"], overrides={"omnimotion": ALL_SOURCES})
    assert key_of(plan, "matches", "a") != before
    assert set(read_by(plan, "tracks")) == {"model", "queries"}


def test_appearance_of_sparse_rows_needs_features(videos):
    sparse = {"flow": None, "refine": False, "sparse": {"xfeat": {}, "appearance_threshold": 0.2}}
    plan = plan_of(methods=["omnimotion"], overrides={"omnimotion": sparse})
    assert set(read_by(plan, "matches")) == {"features", "sparse"}


def test_tracks_made_elsewhere_lie_beside_the_video(videos):
    def path(video: str, **tracks) -> str:
        plan = plan_of(methods=["omnimotion"], overrides={"omnimotion": {"sparse": {"tracks": tracks}}})
        return str(plan.step(video, "sparse").arguments["file"])

    assert path("a") == "videos/a.tracks.npz"
    assert path("c") == "videos/c.tracks.npz"
    assert path("a", file="x/{video}/t.npz") == "x/a/t.npz"


def test_depth_files_are_known_by_names_and_sizes(videos):
    def folder(video: str, **options):
        plan = plan_of(methods=["omnimotion-depth"], overrides={"all": {"depth": {"kind": "file", **options}}})
        return str(next(iter(plan.step(video, "depth").files()), None)), key_of(plan, "depth", video)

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
    assert plan.step("a", "frames").options.start == 3
    assert plan.step("a-shot02", "frames").options.stride == 2
    assert plan.step("b", "frames").options.start == 0
    assert [plan.step(name, "queries").options.grid_side for name in ("a", "a-shot01", "a-shot02")] == [32, 32, 5]


def test_shots(videos):
    plan = plan_of(methods=["chain"], frames={"on_cut": "split"})
    assert plan.videos.parts("a") == ["a"]
    atomic.write_json(written(plan, "a", "shots", "shots.json"), {"shots": [[0, 4], [4, 9]]})
    assert plan.videos.parts("a") == ["a-shot01", "a-shot02"]
    shot, whole = plan.step("a-shot02", "frames"), plan.step("a", "frames")
    assert [step.identity for step in shot.sources()] == [("a", "shots", "", "")]
    assert (shot.arguments["shot"], shot.entry.name) == (2, "a-shot02")
    assert whole.arguments.keys() == {"entry", "options"}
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
        return key_of(plan_of(methods=["chain"], videos=str(folder)), "frames", name)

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
        return key_of(plan, "frames", "a"), key_of(plan, "queries", "a")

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
        return key_of(plan_of(methods=["chain"]), "queries", "a")

    crops = "cropping: true\nx1: 1\nx2: 9\ny1: 0\ny2: 9", "video_sets: {a.mp4: {crop: '2, 9, 0, 9'}}"
    configs = ("iteration: 0", *crops, "skeleton: [[nose, tail]]")
    (videos / "a.queries.csv").write_text("t,x,y\n0,1,1\n")
    assert len(set(map(digest, configs))) == 1
    (videos / "a.queries.csv").write_text("scorer,kim,kim\n")
    assert len(set(map(digest, configs))) == 4
    assert digest("iteration: 1") == digest("iteration: 0")
    assert digest(f"{crops[0]}\niteration: 1") == digest(crops[0])
    in_capitals, of_another_video = (crops[1].replace("a.mp4", name) for name in ("A.avi", "b.mov"))
    assert digest(in_capitals) != digest("iteration: 0") == digest(of_another_video)


def test_images_in_a_folder_color_depend_on_their_table_in_a_project_of_deeplabcut(videos):
    (videos / "mouse").mkdir()
    (videos / "c").rename(videos / "mouse/color")
    (labelled := videos / "project/labeled-data/mouse").mkdir(parents=True)
    (videos / "project/config.yaml").write_text("iteration: 0")
    (videos / "clips.csv").write_text("video,queries\nmouse,project/config.yaml\n")

    def digest(row):
        (labelled / "CollectedData_kim.csv").write_text(f"scorer,kim,kim\nbodyparts,nose,nose\ncoords,x,y\n{row}")
        return key_of(plan_of(videos="videos/clips.csv", methods=["chain"]), "queries", "mouse")

    assert digest("labeled-data/mouse/1.png,2,3") != digest("labeled-data/mouse/1.png,20,3")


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


def test_every_stage_has_a_version():
    assert all(stage.version > 0 for stage in all_stages().values())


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
    assert [{of.name for of in plan.made(video) if of.stage == "tracks"} for video in "ab"] == [
        {"draft"},
        {"chain", "draft"},
    ]
    with pytest.raises(ConfigError, match="per_video.a.methods has 'live'"):
        plan_of(methods=["chain"], per_video={"a": {"methods": ["live"]}})
