"""Every pixel of a frame against the exact motion of rendered scenes."""

import functools

import numpy as np
import pytest

from everypoint.base.artifacts.stored_dense import Dense, load_dense, save_dense
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.presets import load_preset
from everypoint.data.scenes.render import render
from everypoint.data.scenes.truth import ground_truth
from everypoint.errors import ArtifactError, InputError
from everypoint.trackers.base import TrackInputs
from everypoint.trackers.clip import ClipTracker
from tests.unit.trackers.worlds import scene

SCENE, FRAMES, SIZE, START = "occluder", 8, (96, 128), 3
CHEAP = {"quick": {"features": None}}


def clip_of(preset: str = "quick", original: tuple[int, int] = SIZE) -> ClipTracker:
    images = render(scene(SCENE, FRAMES, SIZE))
    sides = dict(zip(("height", "width", "original_height", "original_width"), (*SIZE, *original), strict=True))
    meta = VideoMeta(name="made", source="made", source_hash="0", fps=24.0, frames=FRAMES, **sides)
    return ClipTracker(
        TrackInputs(frames=images), meta, load_preset(preset, CHEAP if preset == "quick" else {}), preset
    )


@functools.cache
def tracked() -> Dense:
    return clip_of().dense(START)


def truth() -> tuple[np.ndarray, np.ndarray]:
    """True raster positions [T, H, W, 2] of all pixels, and whether they are visible [T, H, W]."""
    y, x = np.mgrid[: SIZE[0], : SIZE[1]] + 0.5
    queries = np.column_stack([np.full(x.size, START), x.ravel(), y.ravel()])
    tracks, visible = ground_truth(scene(SCENE, FRAMES, SIZE), queries)
    return tracks.reshape(FRAMES, *SIZE, 2), visible.reshape(FRAMES, *SIZE)


def test_pixels_are_where_they_are_and_hidden_ones_are_named():
    tracks, visible = truth()
    found = [tracked().at(t) for t in range(FRAMES)]
    error = np.linalg.norm(np.stack([xy for xy, _ in found]) - tracks, axis=-1)
    seen = np.stack([seen for _, seen in found])
    others = np.arange(FRAMES) != START
    assert error[START].max() < 0.01
    assert np.median(error[others][visible[others]]) < 0.3
    assert seen[visible].mean() > 0.9
    assert (~seen)[~visible].mean() > 0.8


def test_single_points_are_those_of_the_pixels():
    places, seen = tracked().track(np.float32([[40.5, 30.5], [100.5, 80.5]]))
    for t in range(FRAMES):
        xy, visible = tracked().at(t)
        np.testing.assert_allclose(places[t], xy[[30, 80], [40, 100]], atol=1e-4)
        assert np.array_equal(seen[t], visible[[30, 80], [40, 100]])


@pytest.mark.slow
def test_positions_are_those_of_the_original_frames():
    larger = clip_of(original=(2 * SIZE[0], 3 * SIZE[1])).dense(START)
    xy, _ = larger.at(FRAMES - 1)
    assert xy.shape == (2 * SIZE[0], 3 * SIZE[1], 2)
    small, _ = tracked().track(np.float32([[40.5, 30.5]]))
    large, _ = larger.track(np.float32([[3 * 40.5, 2 * 30.5]]))
    np.testing.assert_allclose(large, small * [3, 2], atol=0.05)


@pytest.mark.slow
def test_a_file_gives_the_same_tracks(tmp_path):
    save_dense(tmp_path / "dense.npz", tracked())
    again = load_dense(tmp_path / "dense.npz")
    assert (again.frame, again.size, len(again)) == (START, SIZE, FRAMES)
    for one, other in zip(tracked().at(5), again.at(5), strict=True):
        assert np.array_equal(one, other)
    assert (tmp_path / "dense.npz").stat().st_size < FRAMES * np.prod(load_preset("quick").tracked_size(SIZE))
    np.savez(tmp_path / "other.npz", a=1)
    with pytest.raises(ArtifactError, match="contains no dense tracks"):
        load_dense(tmp_path / "other.npz")


def test_edges_between_motions_stay_sharp_and_long_ways_fit():
    moved = np.zeros((2, 4, 6, 2), np.float32)
    moved[1, :, 3:] = (3000.0, -5)
    dense = Dense.of(0, (8, 12), moved, np.ones((2, 4, 6), bool), {})
    ways = dense.at(1)[0] - dense.at(0)[0]
    assert np.abs(ways[:, :6]).max() < 0.01
    np.testing.assert_allclose(ways[:, 6:], np.broadcast_to(np.float32([3000, -5]), (8, 6, 2)), atol=0.1)


@pytest.mark.slow
def test_what_cannot_be_tracked_is_refused():
    with pytest.raises(InputError, match="no frame 8"):
        clip_of().dense(FRAMES)
    with pytest.raises(InputError, match="pips2 cannot track every pixel.*use quick"):
        clip_of("pips2").dense(0)
