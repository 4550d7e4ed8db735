"""AllTracker as a tracker: queries of any frame, both directions of time, resized frames, visibility."""

import numpy as np
import pytest
import torch

from everypoint.config.trackers import AllTrackerPreset
from everypoint.trackers.base import TrackInputs, open_tracker
from everypoint.trackers.clip import ClipTracker
from everypoint.trackers.trained.alltracker import video as alltracker_video
from everypoint.trackers.trained.alltracker.video import AllTrackerVideo
from tests.unit.supervision.depth.videos import frames_and_meta

FRAMES = np.zeros((20, 48, 64, 3), np.uint8)
QUERIES = np.array([[2, 10.0, 20.0], [0, 5.0, 5.0], [2, 60.0, 30.0], [19, 33.3, 12.7], [9, 30.0, 30.0]], np.float32)


@pytest.fixture
def network(monkeypatch):
    """In place of the network: frame t lies (t, t / 2) px right and down of frame 0, in pixels of its own input.

    Frames encode their number. Visibility is 0.9, and 0.5 in frame 7.
    """

    class Network:
        def __init__(self):
            self.encoded = []

        def encode(self, image):
            self.encoded.append(int(image[0, 0, 0]))
            self.size = tuple(image.shape[-2:])
            return image[0, 0, 0]

    class Window:
        def __init__(self, network, anchor, targets, state):
            self.targets, self.anchor, self.size = targets, anchor, network.size
            if state is not None:  # frames seen before start from their own state, the others from the last one seen
                known = torch.stack([*targets[:8], *(targets[7],) * 8])
                assert torch.equal(state.flow[:, 0, 0, 0], known)
            self.state = torch.stack(targets)[None, :, None, None, None].expand(2, -1, 1, 1, 2)

        def step(self):
            pass

        def dense(self, k):
            moved = (self.targets[k] - self.anchor) * self.size[1] / 64
            visibility = 0.5 if self.targets[k] == 7 else 0.9
            values = torch.stack([moved, moved / 2, torch.tensor(visibility), torch.tensor(1.0)])
            return values[:, None, None].expand(-1, 128, 128)

    made = Network()
    monkeypatch.setattr(alltracker_video, "Window", Window)
    monkeypatch.setattr(AllTrackerVideo, "_network", made)
    return made


@pytest.mark.parametrize("options", [{}, {"resolution": 24}, {"memory_gib": 1e-9}], ids=str)
def test_queries_of_any_frame_go_both_ways(network, options):
    frames = FRAMES + np.arange(20, dtype=np.uint8)[:, None, None, None]
    found = open_tracker(AllTrackerPreset(**options), TrackInputs(frames))(QUERIES)
    away = np.arange(20)[:, None] - QUERIES[:, 0]
    truth = QUERIES[:, 1:] + away[..., None] * [1, 0.5]
    np.testing.assert_allclose(found.tracks, truth, atol=1e-4)
    inside = ((truth >= 0) & (truth <= [63, 47])).all(-1)
    np.testing.assert_array_equal(found.visible, inside & (np.arange(20) != 7)[:, None])
    own = QUERIES[:, 0].astype(int), np.arange(5)
    np.testing.assert_array_equal(found.tracks[own], QUERIES[:, 1:])
    assert (found.confidence[own] == 1).all()


def test_each_frame_is_encoded_once_for_all_queries(network):
    frames = FRAMES + np.arange(20, dtype=np.uint8)[:, None, None, None]
    follow = open_tracker(AllTrackerPreset(), TrackInputs(frames))
    follow(QUERIES)
    follow(QUERIES[:1])
    assert sorted(network.encoded) == list(range(20))


def test_every_pixel_of_a_frame(network):
    frames = FRAMES + np.arange(20, dtype=np.uint8)[:, None, None, None]
    _, meta = frames_and_meta(20, (48, 64))
    dense = ClipTracker(TrackInputs(frames), meta, AllTrackerPreset(), "alltracker").dense(5)
    xy, visible = dense.at(8)
    scale = np.array(meta.original_size[::-1]) / [64, 48]
    own, _ = dense.at(5)
    np.testing.assert_allclose(xy - own, np.broadcast_to([3, 1.5] * scale, xy.shape), atol=0.01)
    assert 0.8 < visible.mean() < 1
    assert not dense.at(7)[1].any()


def test_one_frame_and_no_queries(network):
    follow = open_tracker(AllTrackerPreset(), TrackInputs(FRAMES[:1]))
    np.testing.assert_array_equal(follow(QUERIES[1:2]).tracks, QUERIES[None, 1:2, 1:])
    assert follow(QUERIES[:0]).tracks.shape == (1, 0, 2)
