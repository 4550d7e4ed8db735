"""The subject of a video, in worlds whose layers are known."""

import numpy as np
import pytest

from everypoint.geometry import index_to_raster, inside_mask
from everypoint.supervision.subject import Subject, find_subject
from tests.unit.motion.training.made import camera_matches
from tests.unit.supervision.long_tracks.made import BACKGROUND, FRAMES, SIZE, SQUARE, exact_tracks, images, shown

PIXELS = np.dstack(np.indices(SIZE)[::-1])
STILL = (*BACKGROUND[:4], 0.0, 0.0)


def true_masks(layers, frames=FRAMES):
    return np.stack([shown(PIXELS, t, layers) == 1 for t in range(frames)])


@pytest.mark.parametrize(
    "layers",
    [(BACKGROUND, SQUARE), (STILL, (*SQUARE[:4], 0.25, 0.0)), ((*STILL[:4], -3.0, 0.0), (*SQUARE[:4], 0.0, 0.0))],
    ids=["fast", "slow", "followed by the camera"],
)
def test_the_subject_is_what_moves_against_the_camera(layers):
    found, truth = find_subject(images(layers)), true_masks(layers)
    assert not found.is_marked
    assert found.masks[truth].mean() > 0.7  # flows blur its outline by a few pixels, to either side
    assert truth[found.masks].mean() > 0.6


def test_a_pan_has_no_subject_even_at_a_cut():
    pan = images((BACKGROUND,), 4)
    assert find_subject(np.concatenate([pan, pan[:1, ::-1], pan[:, :, ::-1]]), cuts=[4, 5]).masks.mean() < 0.01


def test_masks_count_in_the_frames_that_have_one_and_motion_in_the_others():
    wire = np.zeros((8 * SIZE[0], 8 * SIZE[1]), np.uint8)
    wire[:, 8 * 80] = 255  # thinner than a pixel of the frames
    found = find_subject(images(), mask_of={2: wire, 3: np.zeros((1, 1), bool)}.get)
    assert found.is_marked
    assert np.array_equal(found.masks[2], PIXELS[..., 0] == 80)
    assert np.array_equal(np.delete(found.masks, 2, 0), np.delete(find_subject(images()).masks, 2, 0))


@pytest.mark.parametrize("shape", [(1, 9, 9), (2, 1, 1), (3, 2, 700)])
def test_tiny_and_blank_videos_have_no_subject(shape):
    assert not find_subject(np.zeros((*shape, 3), np.uint8)).masks.any()


def test_matches_and_tracks_lie_on_the_cells_of_their_own_frames():
    subject = Subject(np.random.default_rng(0).random((FRAMES, 7, 11)) < 0.5)
    matches, tracks = camera_matches(), exact_tracks(count=50)
    on_matches, on_tracks = subject.of_matches(matches), subject.of_tracks(tracks)
    for t, mask in enumerate(subject.masks):
        rows = matches.pairs[matches.rows_pair, 0] == t
        assert np.array_equal(on_matches[rows], inside_mask(index_to_raster(matches.xy_i[rows]), mask, matches.size))
        assert np.array_equal(on_tracks[:, t], inside_mask(index_to_raster(tracks.xy[:, t]), mask, SIZE))
