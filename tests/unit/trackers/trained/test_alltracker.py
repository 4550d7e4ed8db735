"""AllTracker against the reference vectors, which formula-made weights gave on the published code in float64."""

import numpy as np
import pytest
import torch

from everypoint.config.matches import AllTrackerMatches
from everypoint.config.trained.alltracker import AllTrackerOptions
from everypoint.errors import AssetError
from everypoint.supervision.sources import alltracker
from everypoint.supervision.sources.base import SparseVideo
from everypoint.trackers.trained.alltracker import network as alltracker_network
from everypoint.trackers.trained.alltracker.network import AllTrackerNetwork, State, Window
from everypoint.trackers.trained.alltracker.video import AllTrackerVideo
from everypoint.trackers.trained.point_tracks import PointTracks
from tests.shared import VECTORS
from tests.unit.trackers.trained.alltracker_weights import alltracker_weights, formula_state

pytestmark = pytest.mark.slow

FEATURES, CORRELATIONS, HIDDEN, STATE = 5e-5, 1e-4, 3e-4, 5e-5  # room for another order of float32 sums
DENSE = np.array([3e-4, 3e-4, 2e-5, 2e-5])  # px, px, visibility, confidence
NAMES = {False: "full", True: "tiny"}


@pytest.fixture(scope="module")
def vectors():
    return np.load(VECTORS / "alltracker_forward_vectors.npz")


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    folder = tmp_path_factory.mktemp("weights")
    return {tiny: str(alltracker_weights(folder / f"{name}.pth", tiny=tiny)) for tiny, name in NAMES.items()}


@pytest.mark.parametrize(("tiny", "tensors", "numbers"), [(False, 236, 16_476_962), (True, 131, 6_294_050)])
def test_keys_and_numbers(tiny, tensors, numbers):
    state = formula_state(tiny=tiny)
    assert len(state) == tensors
    assert sum(value.numel() for key, value in state.items() if key != "time_emb") == numbers


def far(found: torch.Tensor, expected: np.ndarray) -> float:
    """The largest difference of maps [..., h, w, C] from [..., C, h, w]."""
    return np.abs(found.movedim(-1, -3).numpy() - expected).max()


@pytest.mark.parametrize("tiny", [False, True], ids=NAMES.get)
def test_every_step_between_two_frames(vectors, tiny):
    def expected(part: str) -> np.ndarray:
        return vectors[f"{NAMES[tiny]}/pair/{part}"]

    network = AllTrackerNetwork(formula_state(tiny=tiny))
    features = torch.stack([network.encode(frame) for frame in torch.from_numpy(vectors["pair/video"]).float()])
    assert far(features[..., ::8], expected("features")) < FEATURES
    window = Window(network, features[0], features[1:])
    for number in range(2):
        assert far(window.correlations(0)[0, 1::5, 3::6], expected("corr")[number]) < CORRELATIONS
        window.step()
        assert far(window.hidden[0, 1::5, 3::6], expected("hidden")[number]) < HIDDEN
        assert far(torch.cat(window.state, -1)[0], expected("state")[number]) < STATE


@pytest.mark.parametrize(("name", "tiny"), [("pair", False), ("long", False), ("pair", True), ("clip", True)])
def test_whole_videos(vectors, files, name, tiny):
    """One window, two windows with copies of the last frame, and two frames alone."""
    options = AllTrackerOptions(weights=files[tiny], iterations=int(vectors[f"{name}/iters"]))
    video = AllTrackerVideo(vectors[f"{name}/video"].transpose(0, 2, 3, 1), options)
    found = dict(video.motions(0))
    assert list(found) == list(range(1, len(vectors[f"{name}/video"])))
    step = 3 if name == "pair" else 5  # pixels
    expected = vectors[f"{NAMES[tiny]}/{name}/dense"].reshape(-1, 4, *found[1][0, 1::step, 2::step].shape)
    for t, motion in found.items():
        error = np.abs(motion[:, 1::step, 2::step].numpy() - expected[t - len(found) - 1]).max((1, 2))
        assert (error < DENSE).all(), t


# ------------------------------------------------------------------------------------------ parts, matches, weights


def some_window(network: AllTrackerNetwork, device: str = "cpu") -> Window:
    """Three frames of 16 x 19 cells, whose flows lead up to 8 cells away and out of the frame."""
    random = torch.Generator().manual_seed(0)
    features = torch.randn(4, 16, 19, 128, generator=random).to(device)
    start = State(*(scale * torch.randn(3, 16, 19, 2, generator=random).to(device) for scale in (3, 1)))
    return Window(network, features[0], features[1:], start)


@pytest.mark.parametrize("memory", [0, 10**5, 10**9], ids=["no correlations held", "coarse ones", "all"])
@pytest.mark.parametrize("together", [1, 2, 3])
def test_results_do_not_depend_on_how_the_work_is_split(monkeypatch, memory, together):
    def run(network: AllTrackerNetwork) -> tuple[torch.Tensor, ...]:
        window = some_window(network)
        window.step()
        return (*window.state, window.hidden, window.dense(1))

    expected = run(AllTrackerNetwork(formula_state(tiny=True)))
    monkeypatch.setattr(AllTrackerNetwork, "frames_at_once", lambda self, cells: together)
    monkeypatch.setattr(alltracker_network, "CACHED_ROWS", 100)
    for one, other in zip(run(AllTrackerNetwork(formula_state(tiny=True), memory=memory)), expected, strict=True):
        assert (one - other).abs().max() < 1e-4


def test_matches_are_those_of_visible_frames(monkeypatch):
    """A tracker that moves every point by (2, 1) px per frame and sees none in frame 3."""

    class Moving:
        def __init__(self, frames, *_):
            self.frames = len(frames)

        def track(self, queries):
            away = (np.arange(self.frames)[:, None] - queries[:, 0])[..., None]
            seen = np.where(np.arange(self.frames)[:, None] == 3, 0.1, 0.8) + 0 * away[..., 0]
            return PointTracks(np.float32(queries[:, 1:] + away * [2, 1]), np.float32(seen), np.ones_like(seen))

    monkeypatch.setattr(alltracker, "AllTrackerVideo", Moving)
    frames = np.zeros((6, 48, 64, 3), np.uint8)
    source = alltracker.SOURCE(AllTrackerMatches(query_stride=4, grid=8), 20)
    rows = source.rows(SparseVideo(frames, None), 0)
    gap = (rows.frame_j - rows.frame_i)[:, None]
    np.testing.assert_allclose(rows.xy_j - rows.xy_i, gap * [2, 1], atol=1e-4)
    pairs = {(int(i), int(j)) for i, j in zip(rows.frame_i, rows.frame_j, strict=True)}
    assert pairs == {(i, j) for i in range(6) for j in range(i + 1, 6) if 3 not in (i, j)}
    assert np.bincount(rows.frame_i * 6 + rows.frame_j).max() <= 20
    np.testing.assert_allclose(rows.score, 0.8, atol=1e-6)
    for xy in (rows.xy_i, rows.xy_j):
        assert (xy >= 1).all()
        assert (xy <= [62, 46]).all()


def test_other_weights_are_refused(tmp_path):
    with pytest.raises(AssetError, match="AllTracker"):
        AllTrackerNetwork({"weight": torch.zeros(3)}, "raft.pth")
