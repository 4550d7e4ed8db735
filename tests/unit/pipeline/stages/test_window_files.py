"""Each temporal window learns from its own part of the user's depth and tracks."""

import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.long_tracks import load_long_tracks
from everypoint.base.artifacts.video import load_meta
from everypoint.geometry import scale_index
from everypoint.motion import fit
from tests.unit.supervision.long_tracks.made import small
from tests.workflow.conftest import SIZE, add_scene, truth_of

FRAMES, START = 15, 2


@pytest.mark.slow
def test_windows_read_their_frames_of_the_users_files(tmp_path, monkeypatch):
    add_scene(tmp_path, "clip", frames=FRAMES, truth=False)
    points, occluded = truth_of("two_planes", FRAMES, 60)
    xy = points[~occluded.any(1)].swapaxes(0, 1) * SIZE[::-1] - 0.5  # index coordinates, as in other trackers
    np.savez(tmp_path / "clip.tracks.npz", tracks=xy, visibility=np.ones(xy.shape[:2], bool))
    depth = np.float32(1 + np.arange(FRAMES))[:, None, None] * np.ones(SIZE, np.float32)
    starts, optimize = [], fit.optimize

    def checking(inputs, *more, **named):
        meta, tracks = load_meta(inputs.frames), load_long_tracks(inputs.data)
        starts.append(meta.start)
        assert np.array_equal(np.load(inputs.depth), depth[meta.start : meta.start + meta.frames])
        first = scale_index(tracks.xy[tracks.first == 0, 0], tracks.size, SIZE)  # small frames are enlarged
        np.testing.assert_allclose(first, xy[meta.start], atol=1e-3)  # float32
        optimize(inputs, *more, **named)

    monkeypatch.setattr(fit, "optimize", checking)
    own = {"depth": {"kind": "file", "folder": str(tmp_path / "{video}-depth.npy")}, "sparse": {"tracks": {}}}
    options = small("motion-model", 2, windows={"frames": 8}) | own | {"flow": None}
    for factor, fits in ((1, 2), (1, 2), (2, 4)):  # other files are noticed
        np.save(tmp_path / "clip-depth.npy", (depth := factor * depth)[START:])
        everypoint.fit(tmp_path / "clip", options=options, folder=tmp_path / "fit", start=START)
        assert len(starts) == fits
    assert starts[0] == START < starts[1]
