"""``everypoint export --format stmap``: from a video or saved dense tracks to a folder of maps."""

from pathlib import Path

import numpy as np
import OpenEXR
import pytest

import everypoint
from everypoint.__main__ import main
from everypoint.config.presets import load_preset
from everypoint.data.scenes import presets
from everypoint.data.scenes.render import render
from everypoint.data.video.writing.encode import write_mp4
from tests.unit.test_examples import CHEAP

SIZE = (48, 64)


@pytest.fixture(scope="module")
def video(tmp_path_factory) -> Path:
    """Six frames."""
    path = tmp_path_factory.mktemp("videos") / "clip.mp4"
    write_mp4(path, render(presets.preset("two_planes", SIZE, 6), samples=1), 25.0)
    return path


@pytest.fixture(autouse=True)
def _without_weights(monkeypatch):
    monkeypatch.setattr(
        "everypoint.config.variants.load_preset", lambda name, *_: load_preset("quick", {"quick": CHEAP})
    )


def maps(folder: Path) -> dict[str, np.ndarray]:
    """The maps of a folder by their names."""
    found = {}
    for path in folder.glob("*.exr"):
        with OpenEXR.File(str(path)) as file:
            found[path.name] = file.channels()["RGB"].pixels
    return found


@pytest.mark.slow
@pytest.mark.usefixtures("barely_enlarged")
def test_a_video_and_its_saved_dense_tracks_give_the_same_maps(video, tmp_path, capsys):
    out = tmp_path / "maps"
    frames = ["--start", "1", "--max-frames", "4", "--frame", "2", "--first", "1001"]
    assert main(["export", str(video), str(out), "--format", "stmap", *frames]) == 0
    assert capsys.readouterr().out == f"{out}: 4 STMaps of frame 2\n"
    found = maps(out)
    assert sorted(found) == [f"stmap.{number}.exr" for number in (1002, 1003, 1004, 1005)]
    red, green, blue = np.moveaxis(found["stmap.1004.exr"], -1, 0)  # the painted frame itself
    assert (blue == 1).all()
    np.testing.assert_allclose(red, np.tile((np.arange(64) + 0.5) / 64, (48, 1)), atol=1e-6)
    np.testing.assert_allclose(green.T, np.tile(1 - (np.arange(48) + 0.5) / 48, (64, 1)), atol=1e-6)

    everypoint.open_clip(video, start=1, max_frames=4).dense(2).save(tmp_path / "dense.npz")
    arguments = ["export", str(tmp_path / "dense.npz"), str(out), "--format", "stmap", "--first", "1001"]
    assert main(arguments) == 0
    again = maps(out)
    assert sorted(again) == sorted(found)
    assert all(np.array_equal(again[name], found[name]) for name in found)
    assert main([*arguments, "--stabilise"]) == 0
    assert not np.array_equal(maps(out)["stmap.1002.exr"], found["stmap.1002.exr"])


@pytest.mark.parametrize(
    ("source", "arguments", "sentence"),
    [
        ("clip.mp4", ["stmap", "--ids", "a"], "--ids does not apply to stmap"),
        ("clip.mp4", ["stmap", "--limit", "3"], "--limit does not apply to stmap"),
        ("clip.mp4", ["stmap", "--frame", "6"], "clip has no frame 6"),
        ("clip.mp4", ["nuke"], "clip.mp4 cannot be written as nuke: it is not a tracks.npz; run `everypoint run"),
        ("none.mp4", ["stmap"], "there is no video"),
        ("tracks.npz", ["stmap", "--max-frames", "9"], "--max-frames does not apply to saved dense tracks"),
        ("tracks.npz", ["stmap"], "contains no dense tracks"),
        ("tracks.npz", ["csv", "--frame", "0"], "--frame does not apply to csv"),
        ("tracks.npz", ["csv", "--stabilise"], "--stabilise does not apply to csv"),
        ("tracks.npz", ["csv", "--limit", "3"], "--limit does not apply to csv"),
    ],
)
def test_mistakes_are_one_sentence(video, capsys, source, arguments, sentence):
    np.savez(video.with_name("tracks.npz"), a=1)
    out = video.with_name("out")
    assert main(["export", str(video.with_name(source)), str(out), "--format", *arguments]) == 1
    assert sentence in capsys.readouterr().err
    assert not out.exists()


def test_a_folder_of_others_is_refused_before_anything_is_tracked(video, capsys, monkeypatch):
    monkeypatch.setattr(everypoint, "open_clip", None)
    assert main(["export", str(video), str(video.parent), "--format", "stmap"]) == 1
    assert "is not empty: it contains clip.mp4" in capsys.readouterr().err
