"""Every public call answers for videos of odd, small and narrow sizes, with results in the video's own pixels."""

import contextlib

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.config.applications.exports import FORMATS, STABILISED
from everypoint.errors import InputError, MissingPackageError
from tests.unit.supervision.long_tracks.made import KINDS, small

slow = pytest.mark.slow
SIDES = ((2, 16), (16, 64), (64, 200))  # px; each seed has another pair of these ranges for height and width
COMMON = [(240, 320), (144, 256), (240, 427)]  # these are enlarged for tracking, and are no multiples of 64


def drawn(seed: int, size: tuple[int, int] | None = None) -> tuple[np.ndarray, dict[str, int]]:
    """Two to four frames of a texture that slides by a pixel per frame, and options; for odd seeds they shrink it."""
    random = np.random.default_rng(seed)
    height, width = size or (int(random.integers(*SIDES[k % 3])) for k in (seed, seed // 3))
    noise = cv2.GaussianBlur(random.normal(size=(height, width + 4, 3)), (0, 0), 1.5)
    texture = np.uint8(np.clip(128 + 330 * noise, 0, 255))
    frames = np.stack([texture[:, t : t + width] for t in range(random.integers(2, 5))])
    return frames, {"max_side": max(16, int(max(height, width) * random.uniform(0.4, 0.9)))} if seed % 2 else {}


def check_tracks(tracker, frames: np.ndarray) -> None:
    count, height, width = frames.shape[:3]
    points = np.float32([[0, 0, 0], [0, width / 2, height / 2], [count - 1, width, height]])
    tracks = tracker.track(points)
    assert tracks.xy.shape == (count, 3, 2)
    assert np.isfinite(tracks.xy).all()
    np.testing.assert_allclose(tracks.xy[[0, 0, -1], [0, 1, 2]], points[:, 1:], atol=1e-2)
    assert np.isfinite(tracker.track(grid=3, refill=True).xy).all()


def check_dense(tracker, frames: np.ndarray, folder) -> None:
    count, height, width = frames.shape[:3]
    dense = tracker.dense(count - 1)
    assert np.isfinite(dense.at(0)[0]).all()
    assert dense.track(np.float32([[width / 2, height / 2]]))[0].shape == (count, 1, 2)
    dense.save(folder / "dense")
    everypoint.load_dense(folder / "dense").export_stmaps(folder / "stmaps")
    mask = np.zeros((height, width), np.uint8)
    mask[: -(-height // 2), : -(-width // 2)] = 1
    for name, image in (("mask", mask), ("paint", np.dstack([frames[0], 255 * mask]))):
        carried = tracker.propagate(image, mask_method="motion")
        assert carried[count - 1].shape == image.shape
        carried.save(folder / name)


def check_outputs(tracks: everypoint.Tracks, folder) -> None:
    tracks.save(folder / "tracks.npz")
    np.testing.assert_array_equal(everypoint.load_tracks(folder / "tracks.npz").xy, tracks.xy)
    tracks.draw(folder / "overlay.mp4")
    tracks.calibrate([(0, 0), (2, 2)], 1.0).measure()
    for kind in FORMATS:
        with contextlib.suppress(MissingPackageError):
            tracks.export(kind, folder / kind)
    with contextlib.suppress(InputError):  # too few points may be left for a plane
        assert len(tracks.plane().corners) == len(tracks.xy)
        tracks.export(STABILISED, folder / "stabilised.mp4")


def cases(seeds, quick=(), sizes=()):
    drawn_sizes = [pytest.param(seed, None, marks=() if seed in quick else slow) for seed in seeds]
    return pytest.mark.parametrize(("seed", "size"), drawn_sizes + [pytest.param(0, of, marks=slow) for of in sizes])


@pytest.mark.slow_repeats
@cases(range(9), quick=(0, 4), sizes=COMMON)
def test_draft(seed, size):
    frames, options = drawn(seed, size)
    check_tracks(everypoint.open_clip(frames, "draft", "cpu", **options), frames)


@cases(range(9))
def test_outputs(seed, size, tmp_path):
    frames, options = drawn(seed, size)
    check_outputs(everypoint.track(frames, grid=3, preset="draft", device="cpu", **options), tmp_path)


@cases(range(9, 18), sizes=COMMON[-1:])
def test_quick(seed, size, tmp_path):
    frames, options = drawn(seed, size)
    clip = everypoint.open_clip(frames, "quick", "cpu", **options)
    check_tracks(clip, frames)
    assert list(clip.follow(grid=2))[-1].xy.shape[0] == len(frames)
    check_dense(clip, frames, tmp_path)


@slow
@pytest.mark.parametrize("seed", [18, 23])
def test_chain(seed):
    frames, options = drawn(seed)
    assert np.isfinite(everypoint.track(frames, grid=2, preset="chain", device="cpu", **options).xy).all()


@slow
@pytest.mark.parametrize(("preset", "seed"), [(name, 27 + k + n) for k, name in enumerate(KINDS) for n in (0, 4)])
def test_models(preset, seed, tmp_path):
    frames, options = drawn(seed)
    try:
        everypoint.fit(frames, preset, "cpu", options=small(preset, 2), **options).save(tmp_path / "model.pt")
    except InputError:  # a strip of a few pixels may have no track to learn from
        assert min(frames.shape[1:3]) < SIDES[0][1]
        return
    model = everypoint.load_model(tmp_path / "model.pt", frames, "cpu")
    check_tracks(model, frames)
    assert np.isfinite(model.depth(0)).all()
    check_dense(model, frames, tmp_path)
