"""A project that is moved or copied whole computes nothing again, and reads and writes only its own files."""

import shutil

import pytest

import everypoint
from everypoint.dataset.unpacking import unpack_clip
from everypoint.interfaces.viewer.document.items import Change
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.videos import find_videos
from tests.workflow.conftest import Workflow, add_mp4, frames_of

pytestmark = pytest.mark.slow

POINT = {"kind": "point", "name": "tail", "places": [{"t": 1, "x": 40.0, "y": 30.0, "visible": True}]}


def everypoint_in(folder, *arguments):
    done = Workflow(folder).command(*arguments)
    assert done.returncode == 0, done.stdout + done.stderr


def stamps(folder, pattern="*"):
    return {path.relative_to(folder): path.stat().st_mtime_ns for path in folder.rglob(pattern)}


def save_a_point(results):
    (video,) = find_videos(results)
    opened = Opened(video, 0)
    try:
        opened.work.document.edit([Change("point:tail", None, POINT)])
        return opened.save()
    finally:
        opened.close()


@pytest.mark.parametrize(
    ("transfer", "flags"),
    [(shutil.move, ["--store", "store"]), (shutil.copytree, []), (shutil.copytree, ["--shard-size", "2"])],
)
def test_a_project_works_in_its_new_place(tmp_path, transfer, flags):
    former, new = tmp_path / "cluster" / "project", tmp_path / "laptop" / "home" / "copy"
    (former / "videos").mkdir(parents=True)
    add_mp4(former / "videos", "clip", frames_of("two_planes", 6))
    (former / "videos" / "clip.queries.csv").write_text("t,x,y,id\n0,20,20,nose\n")
    run = "run", "videos", "--methods", "draft", "--cores", "1", *flags
    everypoint_in(former, *run)
    transfer(former, new)
    left, pattern = stamps(former.parent), "0*-*.parquet" if "--shard-size" in flags else "*.np[yz]"
    computed = stamps(new / "results", pattern)
    assert computed

    dataset = everypoint.open_dataset(new / "results", frames=True)
    assert dataset.table["source"].to_pylist() == [str(new / "videos" / "clip.mp4")]
    assert len(dataset["clip"].frames) == 6
    viewed = unpack_clip(new / "results", "clip", tmp_path / "viewed") if "--shard-size" in flags else new / "results"
    assert find_videos(viewed)[0].own_entry.path == new / "videos" / "clip.mp4"
    everypoint_in(new, *run)
    everypoint_in(new, "clean")
    everypoint_in(new, *run)
    assert stamps(new / "results", pattern) == computed

    assert save_a_point(viewed) == ["clip.queries.csv"]
    everypoint_in(new, *run)
    assert everypoint.open_dataset(new / "results")["clip"].query_ids.tolist()[:2] == ["nose", "tail"]
    everypoint_in(new, "clean")
    assert stamps(former.parent) == left
