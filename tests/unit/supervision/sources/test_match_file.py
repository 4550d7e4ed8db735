"""A table of matches as a sparse source: the rows between the frames in use, in pixels of the working frame."""

import numpy as np
import pytest

from everypoint.base.artifacts.matches import CYCLE, LONG_RANGE, OCCLUDED, Matches, MatchRows, save_matches
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.matches import TrackFiles
from everypoint.correspondences.filter.rows import table_of
from everypoint.errors import InputError
from everypoint.supervision.sources.base import SparseVideo

FRAMES, SIZE = 7, (40, 60)


def meta(frames: int = FRAMES, start: int = 0, stride: int = 1, size: tuple[int, int] = SIZE) -> VideoMeta:
    return VideoMeta("dog", "dog", "abc", 25.0, frames, *size, *SIZE, start=start, stride=stride)


@pytest.fixture(scope="module")
def table() -> Matches:
    random = np.random.default_rng(0)
    i, j = random.integers(0, FRAMES, (2, 500))
    xy = random.uniform(2, 37, (2, 500, 2)).astype(np.float32)
    flags = random.choice([CYCLE, OCCLUDED, LONG_RANGE], 500).astype(np.uint8)
    rows = MatchRows(i.astype(np.int32), j.astype(np.int32), *xy, random.random(500, np.float32), flags)
    return table_of(rows, SIZE, FRAMES, 1000, 0)


def read(table: Matches, folder, of: VideoMeta) -> Matches:
    save_matches(folder / "dog.tracks.npz", table)
    frames = np.zeros((of.frames, *of.size, 3), np.uint8)
    source = TrackFiles().open(1024)
    return source.rows(SparseVideo(frames, of, place=folder / "dog.tracks.npz"), 0)


def test_of_the_whole_video_nothing_changes(table, tmp_path):
    found = read(table, tmp_path, meta())
    for name in ("pairs", "offsets", "fixed_i", "fixed_j", "flags", "score", "valid_count"):
        assert np.array_equal(getattr(found, name), getattr(table, name)), name
        assert getattr(found, name).dtype == getattr(table, name).dtype, name


def test_frames_in_use_at_half_the_size(table, tmp_path):
    found = read(table, tmp_path, meta(3, start=1, stride=2, size=(20, 30)))  # frames 1, 3 and 5
    assert (found.size, found.frames) == ((20, 30), 3)
    old = 1 + 2 * found.pairs[found.rows_pair]
    pairs = table.pairs[table.rows_pair]
    chosen = (pairs % 2 == 1).all(1)
    assert np.array_equal(old, pairs[chosen])
    assert np.array_equal(found.flags, table.flags[chosen])
    for mine, theirs in ((found.xy_i, table.xy_i), (found.xy_j, table.xy_j)):
        assert np.abs((mine + 0.5) * 2 - (theirs[chosen] + 0.5)).max() <= 1 / 32  # centres of pixels lie at 0.5


def test_a_table_of_fewer_frames_is_refused(table, tmp_path):
    with pytest.raises(InputError, match=r"covers 7 frames and frame 8 of the video is in use"):
        read(table, tmp_path, meta(5, stride=2))
