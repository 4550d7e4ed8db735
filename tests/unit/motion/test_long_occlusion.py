"""A fitted model with its default features, and a board that covers the whole scene for 12 of 36 frames."""

import numpy as np
import pytest

import everypoint
from tests.unit.motion.inputs.long_tracks import made

COUNT, COVERED = 36, range(12, 24)
LAYERS = ((*made.BACKGROUND[:4], -0.5, 0.25),)


@pytest.mark.slow
def test_points_come_out_of_a_long_occlusion_where_they_are():
    """The scene also jumps meanwhile, so a model that merely continues the motion is wrong."""
    shown = np.r_[: COVERED.stop, COVERED.stop + 24 : COUNT + 24]
    frames = made.images(LAYERS, COUNT + 24)[shown]
    frames[COVERED] = made.images([(*made.BACKGROUND[:4], 3.0, 0.0)] * 2, len(COVERED))
    options = made.small("motion-model", 150, flow={"gaps": [1, 2, 4, 8]})
    del options["features"]
    model = everypoint.fit(frames, device="cpu", options=options, on_cut="ignore")
    queries = np.float32([[0, x, y] for x in range(44, 90, 8) for y in range(12, 44, 8)])
    found = model.track(queries + np.float32([0, 0.5, 0.5]))
    true = made.truth(queries, LAYERS, COUNT + 24)[0].swapaxes(0, 1)[shown] + 0.5
    after = np.s_[COVERED.stop + 2 :]
    assert np.mean(found.visible[after] & (np.linalg.norm(found.xy - true, axis=-1)[after] < 2)) > 0.8
    assert found.visible[COVERED].mean() < 0.1
