"""Results find their videos after a move or a copy, whether their paths are relative or absolute."""

import json
import shutil
from pathlib import Path

import pytest

from everypoint.data.video.sources.recorded import RecordedSource, read_sources, write_sources


def write_absolute(results, sources):
    """As releases without relative paths have done."""
    (results / "sources.json").write_text(json.dumps({name: source[:3] for name, source in sources.items()}))


@pytest.fixture(params=[write_sources, write_absolute])
def project(request, tmp_path):
    def make(results="a/project/results", video="a/project/videos/clip.mp4"):
        for folder in ((tmp_path / video).parent, tmp_path / results / "clip"):
            folder.mkdir(parents=True, exist_ok=True)
        (tmp_path / video).write_bytes(b"frames")
        request.param(tmp_path / results, {"clip": RecordedSource.of([tmp_path / video], "ab")})
        return tmp_path / "a/project"

    return make


@pytest.mark.parametrize("transfer", [shutil.move, shutil.copytree])
@pytest.mark.parametrize("place", ["a/other", "b/deep/er/project"])
@pytest.mark.parametrize(
    ("results", "video"), [("results", "videos/m1/clip.mp4"), ("out/first", "clip.mp4"), (".", "videos/clip.mp4")]
)
def test_a_project_finds_its_own_video(project, tmp_path, transfer, place, results, video):
    transfer(project(f"a/project/{results}", f"a/project/{video}"), tmp_path / place)
    assert read_sources(tmp_path / place / results) == {"clip": RecordedSource.of([tmp_path / place / video], "ab")}


def test_a_copy_whose_video_has_changed_still_has_its_own(project, tmp_path):
    copy = shutil.copytree(project(), tmp_path / "copy")
    (copy / "videos/clip.mp4").write_bytes(b"other footage")
    assert read_sources(copy / "results")["clip"].readable == str(copy / "videos/clip.mp4")


def test_results_that_are_moved_alone_find_the_video_where_it_was(project, tmp_path):
    former = project()
    shutil.move(former / "results", tmp_path / "archive")
    assert read_sources(tmp_path / "archive") == {"clip": RecordedSource.of([former / "videos/clip.mp4"], "ab")}


def test_a_video_outside_the_project_is_shared_with_a_copy(project, tmp_path):
    copy = shutil.copytree(project(video="data/clip.mp4"), tmp_path / "b/c/copy")
    assert read_sources(copy / "results") == {"clip": RecordedSource.of([tmp_path / "data/clip.mp4"], "ab")}


def test_a_copy_without_the_video_only_borrows_that_of_the_original(project, tmp_path):
    original = project()
    copy = shutil.copytree(original, tmp_path / "copy", ignore=shutil.ignore_patterns("videos"))
    source = read_sources(copy / "results")["clip"]
    assert (Path(source.path), Path(source.original)) == (copy / "videos/clip.mp4", original / "videos/clip.mp4")


def test_a_link_to_the_results_is_no_copy(project, tmp_path):
    original = project()
    (tmp_path / "link").symlink_to(original / "results")
    assert read_sources(tmp_path / "link") == read_sources(original / "results")


def test_all_files_of_a_recording_are_relative(tmp_path):
    (tmp_path / "a/results").mkdir(parents=True)
    write_sources(tmp_path / "a/results", {"day": RecordedSource.of([tmp_path / "a/1.mp4", tmp_path / "a/2.mp4"], "")})
    (tmp_path / "a").rename(tmp_path / "b")
    expected = RecordedSource.of([tmp_path / "b/1.mp4", tmp_path / "b/2.mp4"], "")
    assert read_sources(tmp_path / "b/results") == {"day": expected}
