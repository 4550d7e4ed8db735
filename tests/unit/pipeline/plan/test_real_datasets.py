"""Data sets with their real layout and size are planned and read, one frame at a time."""

import functools
import os
import pickle
import tracemalloc

import numpy as np
import pytest

from everypoint.config.cost import Size
from everypoint.config.sections import FramesOptions
from everypoint.data.assets.datasets import downloads_allowed
from everypoint.data.assets.kinetics import read_csv
from everypoint.data.video.decoding.stills import open_stills
from everypoint.data.video.masks import foreground
from everypoint.data.video.sources.tapvid import load_item
from everypoint.errors import AssetError
from everypoint.pipeline.plan.make import make_plan
from tests.fakes import datasets

LONG = bool(os.environ.get("EVERYPOINT_LONG_TESTS"))
PICKLES = {  # the double, its number of videos, and the name and size of the last one
    "davis": (datasets.tapvid_davis, 30, "soapbox", Size(99, 480, 854)),
    "rgb-stacking": (datasets.tapvid_rgb_stacking, 50, "tapvid_rgb_stacking-049", Size(250, 256, 256)),
    "robotap": (datasets.robotap, 265, "arm_4_52", Size(272, 256, 320)),
    "kinetics": (functools.partial(datasets.tapvid_kinetics, shards=2), 238, "0001_of_0010-118", Size(250, 720, 1280)),
}


def videos_of(dataset, **keys):
    return make_plan({"dataset": str(dataset), "videos": None, "methods": ["chain"], **keys}, "c.yaml").videos


def test_a_sparse_array_is_written_as_numpy_writes_it(tmp_path):
    array = np.zeros((3, 200, 200, 3), np.uint8)
    array[0] = datasets.first_frame(200, 200)
    sparse = datasets.SparseArray(array.shape, head=array[0].tobytes())
    assert datasets.dump([sparse], tmp_path / "d.pkl").read_bytes() == pickle.dumps([array], datasets.PROTOCOL)


@pytest.mark.slow
@pytest.mark.parametrize("name", PICKLES)
def test_nobody_holds_more_than_a_few_frames_of_a_pickle(name, tmp_path):
    write, count, last, size = PICKLES[name]
    dataset = write(tmp_path / "data")
    assert sum(path.stat().st_size for path in (tmp_path / "data").iterdir()) > 2.45e9
    tracemalloc.start()
    try:
        videos = videos_of(dataset)
        assert (len(videos.entries), videos.source_size(last)) == (count, size)
        entry = videos.entry(last)
        frame, item = open_stills(entry, FramesOptions())[0], load_item(entry.path, entry.key)
        item.source_hash()
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak_bytes < 14e6  # less than the smallest of these videos
    assert np.abs(frame.astype(int) - datasets.first_frame(*size[1:])).mean() < 2  # JPEG's loss
    assert item.points.shape[1:] == (size.frames, 2)


@pytest.mark.slow
def test_davis_2017_has_ninety_videos_with_masks(tmp_path):
    archive = tmp_path / "davis-2017-480p" / "DAVIS-2017-trainval-480p.zip"
    archive.parent.mkdir()
    datasets.davis_2017(archive, frames=None if LONG else 2)  # unpacking all 12,398 files takes too long for CI
    with downloads_allowed(False):
        videos = videos_of("davis-2017-480p", assets=str(tmp_path))
    assert len(videos.entries) == 90
    assert videos.source_size("cows") == Size(104 if LONG else 2, 480, 854)
    assert foreground(videos.entry("cows").mask / "00001.png", (480, 854)).sum() == 100 * 200 + 100 * 100


@pytest.mark.slow
def test_the_table_of_kinetics_has_a_clip_per_youtube_id(tmp_path):
    count = 1189 if LONG else 3
    clips = read_csv(datasets.kinetics_table(tmp_path / "tapvid_kinetics.csv", count))
    assert [clip.points.shape for clip in clips] == [(26, 250, 2)] * count
    assert clips[0].occluded[0].tolist() == [t % 7 == 0 for t in range(250)]


def test_a_dry_run_names_the_command_that_downloads(tmp_path):
    with (
        downloads_allowed(False),
        pytest.raises(AssetError, match=r"downloads nothing.*assets fetch --folder .* robotap"),
    ):
        videos_of("robotap", assets=str(tmp_path))


def test_a_pickle_beside_videos_is_no_data_set(tmp_path):
    (tmp_path / "clip.mp4").touch()
    (tmp_path / "clip.annotations.npz").touch()
    (tmp_path / "notes.pkl").touch()
    assert list(videos_of(tmp_path).entries) == ["clip"]
