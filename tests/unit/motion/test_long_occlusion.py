"""A model of a wall that a board covers for 12 of 36 frames. Meanwhile the wall jumps, which no motion bridges."""

import cv2
import numpy as np
import pytest

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.config.presets import load_preset
from everypoint.correspondences.features.compact import LENGTH
from everypoint.motion.inference.tracker import open_tracker
from everypoint.supervision.long_tracks.rejoined import rejoined
from everypoint.trackers.base import TrackInputs
from tests.unit.supervision.long_tracks import made

COUNT, COVERED, JUMP = 36, range(12, 24), 24
WALL = ((*made.BACKGROUND[:4], -0.5, 0.25),)
TIMES = np.r_[: COVERED.stop, COVERED.stop + JUMP : COUNT + JUMP]  # of the wall's own motion
QUERIES = np.float32([[0, x, y] for x in range(44, 90, 8) for y in range(12, 44, 8)])


def features():
    """A smooth random field that moves with the wall; the board shows another part of it."""
    field = cv2.GaussianBlur(np.random.default_rng(0).normal(size=(160, 256, 64)).astype(np.float32), (0, 0), 3)
    cells = np.stack(np.meshgrid(np.arange(1.5, made.SIZE[1], 4), np.arange(1.5, made.SIZE[0], 4)), -1)
    shifts = np.float32([0, 40]) - np.outer(TIMES, WALL[0][4:])
    shifts[COVERED] = 150, 90
    maps = np.array([cv2.remap(field, np.float32(cells + shift), None, cv2.INTER_LINEAR) for shift in shifts])
    return np.int8(np.round(LENGTH * maps / np.linalg.norm(maps, axis=-1, keepdims=True)))


def broken_tracks():
    """Exact ones, of which none is seen on both sides of the occlusion."""
    queries = made.random_queries(1500, COUNT)
    side = np.searchsorted([COVERED.start, COVERED.stop], np.arange(COUNT), "right")
    own, queries[:, 0] = side[queries[:, 0].astype(int)], TIMES[queries[:, 0].astype(int)]
    xy, visible = (of[:, TIMES] for of in made.truth(queries, WALL, COUNT + JUMP)[:2])
    xy[own == 1], visible[own == 1] = queries[own == 1, None, 1:], True
    return LongTracks(
        xy.copy(), visible & (side == own[:, None]), np.zeros(1500, int), maps := features(), made.SIZE, maps
    )


@pytest.mark.slow
@pytest.mark.parametrize("joined", [True, False], ids=["learned from joined tracks", "found again by the refinement"])
def test_points_come_out_of_a_long_occlusion_where_they_are(joined):
    frames, tracks = made.images(WALL, COUNT + JUMP)[TIMES], broken_tracks()
    frames[COVERED] = made.images(WALL * 2, 1)
    model = made.trained("motion-model", 250, tracks=rejoined(tracks, len(tracks.xy)) if joined else tracks)
    true, after = made.truth(QUERIES, WALL, COUNT + JUMP)[0].swapaxes(0, 1)[TIMES], slice(COVERED.stop + 2, None)

    def tracked(refine):
        preset = load_preset("motion-model", {"all": {"refine": refine}})
        found = open_tracker(preset, TrackInputs(frames, model=model), "cpu")(QUERIES)
        return np.mean(np.linalg.norm(found.tracks - true, axis=-1)[after] < 2), found.visible

    (alone, _), (refined, visible) = tracked(False), tracked(True)
    assert refined > 0.9
    assert visible[COVERED].mean() < 0.2
    if joined:  # a point that only the refinement finds has a confidence near the threshold of visibility
        assert min(alone, visible[after].mean()) > 0.9
    else:
        assert alone < 0.1
