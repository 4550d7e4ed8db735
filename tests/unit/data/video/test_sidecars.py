"""Ground truth and masks beside a video."""

import dataclasses

import cv2
import numpy as np
import pytest

from everypoint.base.artifacts.atomic import save_npz
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.sidecars import read_annotations, read_mask
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.tapvid import check_annotations
from everypoint.errors import InputError
from everypoint.evaluate.files import load_ground_truth
from tests.unit.data.video.clips import pattern

META = VideoMeta(
    name="v", source="v", source_hash="", fps=25, frames=3, height=12, width=16, original_height=24, original_width=32,
    start=2, stride=3,
)  # fmt: skip
USED = [2, 5, 8]


def save_image(path, image):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(cv2.imencode(path.suffix, image)[1].tobytes())
    return path


@pytest.fixture
def sequence(tmp_path):
    """An entry of ten images."""
    for index in range(10):
        save_image(tmp_path / "walk" / f"f{index}.png", pattern(1)[0])
    return Entry("v", "images", tmp_path / "walk")


# ------------------------------------------------------------------------------------------------ annotations


def test_annotations_at_the_used_frames(tmp_path, sequence):
    points = np.random.default_rng(0).random((4, 10, 2))
    occluded = points[..., 0] < 0.3
    save_npz(tmp_path / "walk.annotations.npz", points=points, occluded=occluded)
    entry = dataclasses.replace(sequence, annotations=tmp_path / "walk.annotations.npz")
    got_points, got_occluded = read_annotations(entry, META)
    np.testing.assert_array_equal(got_points, points[:, USED].astype(np.float32))
    np.testing.assert_array_equal(got_occluded, occluded[:, USED])
    assert (got_points.dtype, got_occluded.dtype) == (np.float32, bool)


def test_no_annotations_are_no_tracks(sequence):
    points, occluded = read_annotations(sequence, META)
    assert points.shape == (0, 3, 2)
    assert occluded.shape == (0, 3)


@pytest.mark.parametrize(
    ("arrays", "says"),
    [
        ({"points": np.zeros((1, 8, 2)), "occluded": np.zeros((1, 8), bool)}, "covers 8 frames, but frame 8"),
        ({"points": np.zeros((1, 10, 2))}, "no array occluded"),
        ({"points": np.zeros((1, 10, 3)), "occluded": np.zeros((1, 10), bool)}, "not \\[N, T, 2\\]"),
        ({"points": np.zeros((1, 10, 2)), "occluded": np.zeros((2, 10), bool)}, "occluded does not match the tracks"),
    ],
)
def test_annotations_that_do_not_fit(tmp_path, sequence, arrays, says):
    save_npz(tmp_path / "a.npz", **arrays)
    with pytest.raises(InputError, match=says):
        read_annotations(dataclasses.replace(sequence, annotations=tmp_path / "a.npz"), META)


def test_annotations_that_are_no_npz_or_hold_objects(tmp_path, sequence):
    entry = dataclasses.replace(sequence, annotations=tmp_path / "a.npz")
    entry.annotations.write_bytes(b"no zip")
    with pytest.raises(InputError) as error:
        read_annotations(entry, META)
    why = "it is not an npz or npy file; save the arrays with numpy.savez or torch.save"
    assert str(error.value) == f"{entry.annotations} cannot be read: {why}."
    np.savez(entry.annotations, points=np.array([{}], dtype=object), occluded=np.zeros((1, 10), bool))
    with pytest.raises(InputError, match="cannot be read: it contains Python objects, which are never read; save"):
        read_annotations(entry, META)


# ------------------------------------------------------------------------------------------------ masks


def box(height, width, left):
    mask = np.zeros((height, width), np.uint8)
    mask[:, left:] = 255
    return mask


def test_no_mask(sequence):
    assert read_mask(sequence, 0, (12, 16)) is None


def test_one_mask_for_all_frames_in_any_size(tmp_path, sequence):
    entry = dataclasses.replace(sequence, mask=save_image(tmp_path / "walk.mask.png", box(24, 32, 16)))
    for size in ((24, 32), (12, 16), (48, 64), (6, 8)):
        mask = read_mask(entry, 7, size)
        assert mask.dtype == bool
        np.testing.assert_array_equal(mask, box(*size, size[1] // 2) > 0)


def test_masks_of_images_go_by_name(tmp_path, sequence):
    save_image(tmp_path / "mask" / "f2.png", np.dstack([box(24, 32, 8)] + [np.zeros((24, 32), np.uint8)] * 2))
    entry = dataclasses.replace(sequence, mask=tmp_path / "mask")
    np.testing.assert_array_equal(read_mask(entry, 2, (24, 32)), box(24, 32, 8) > 0)
    assert read_mask(entry, 3, (24, 32)) is None
    assert read_mask(entry, 99, (24, 32)) is None


def test_as_many_masks_as_frames_may_have_other_names(tmp_path, sequence):
    for index in range(10):
        save_image(tmp_path / "mask" / f"m{index}.png", box(24, 32, index))
    entry = dataclasses.replace(sequence, mask=tmp_path / "mask")
    np.testing.assert_array_equal(read_mask(entry, 9, (24, 32)), box(24, 32, 9) > 0)


def test_masks_of_a_video_go_by_number(tmp_path):
    for index in range(3):
        save_image(tmp_path / "v.mask" / f"{index}.png", box(24, 32, index))
    entry = Entry("v", "video", tmp_path / "v.mp4", mask=tmp_path / "v.mask")
    np.testing.assert_array_equal(read_mask(entry, 1, (24, 32)), box(24, 32, 1) > 0)
    assert read_mask(entry, 3, (24, 32)) is None


def test_a_broken_mask_is_named(tmp_path, sequence):
    (tmp_path / "m.png").write_bytes(b"x")
    with pytest.raises(InputError, match=r"m\.png"):
        read_mask(dataclasses.replace(sequence, mask=tmp_path / "m.png"), 0, (12, 16))


@pytest.mark.slow_repeats
@pytest.mark.parametrize("inside", [(255, 255, 255), (0, 0, 0), (0, 0, 128)])
@pytest.mark.parametrize("outside", [(255, 255, 255), (0, 0, 0), (10, 200, 30)])
def test_what_is_transparent_lies_outside(tmp_path, sequence, inside, outside):
    """Painting programs keep any colour where a picture is transparent."""
    image = np.zeros((24, 32, 4), np.uint8)
    image[:, :10], image[:, 10:] = (*inside, 255), (*outside, 0)
    entry = dataclasses.replace(sequence, mask=save_image(tmp_path / "walk.mask.png", image))
    assert read_mask(entry, 0, (24, 32)).tolist() == [[True] * 10 + [False] * 22] * 24


def test_the_noise_of_a_jpeg_is_no_mask(tmp_path, sequence):
    image = np.zeros((24, 32, 3), np.uint8)
    image[4:20, 5:21] = 255
    entry = dataclasses.replace(sequence, mask=save_image(tmp_path / "walk.mask.jpg", image))
    assert (read_mask(entry, 0, (24, 32)) == (image[..., 0] > 0)).all()


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("low", "high"), [(-1, 1), (-0.5, 0.5), (0, 1.78), (-1, 0)])
def test_ground_truth_far_outside_the_frame_is_refused(low, high):
    shares, occluded = np.random.default_rng(0).random((20, 10, 2)), np.zeros((20, 10), bool)
    with pytest.raises(InputError, match=r"far outside the frame.*from 0 to 1"):
        check_annotations("a.npz", low + (high - low) * shares, occluded)
    shares[0, :3], shares[1], shares[2], occluded[2] = -0.3, 1.05, -9, True  # a few strays, the margin, occluded ones
    np.testing.assert_array_equal(check_annotations("a.npz", shares, occluded)[0], np.float32(shares))


def test_ground_truth_in_pixels_is_refused_with_the_cure(tmp_path, sequence):
    points = np.random.default_rng(0).random((4, 10, 2))
    occluded = np.zeros((4, 10), bool)
    save_npz(tmp_path / "a.npz", points=points * (32, 24), occluded=occluded)
    entry = dataclasses.replace(sequence, annotations=tmp_path / "a.npz")
    cure = "divide x by the frame's width and y by its height"
    with pytest.raises(InputError, match=f"visible points go up to .*from 0 to 1; {cure}"):
        read_annotations(entry, META)
    with pytest.raises(InputError, match=cure):
        load_ground_truth(tmp_path / "a.npz")
    points[0, 0] = 7.0  # a hidden point may be far outside
    occluded[0, 0] = True
    save_npz(tmp_path / "a.npz", points=points, occluded=occluded)
    assert len(read_annotations(entry, META)[0]) == 4
