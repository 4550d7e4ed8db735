"""Long tracks against the truth: from flows, from their neighbours, from files; and the camera and depth they give."""

from dataclasses import replace

import numpy as np
import pytest
from scipy.ndimage import map_coordinates

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.long_tracks import load_long_tracks, save_long_tracks
from everypoint.config.flow import Dis
from everypoint.config.matches import MatchOptions
from everypoint.config.tracking.long_tracks import LongTrackOptions
from everypoint.correspondences.features.compact import compact
from everypoint.correspondences.filter.checked import FlowMasks, Rejections, check_flows
from everypoint.correspondences.filter.video import MatchVideo
from everypoint.errors import ArtifactError
from everypoint.supervision.long_tracks import chained
from everypoint.supervision.long_tracks import consensus as votes
from everypoint.supervision.long_tracks.camera import camera_of
from everypoint.supervision.long_tracks.chained import chained_tracks, corrected
from everypoint.supervision.long_tracks.first_depth import depth_maps, track_depths
from everypoint.supervision.long_tracks.flows import FilteredFlows
from everypoint.supervision.long_tracks.given import given_tracks
from tests.unit.supervision.long_tracks import made
from tests.unit.supervision.long_tracks.made import BACKGROUND, FRAMES, SIZE, SQUARE, exact_tracks
from tests.unit.trackers.worlds import constant_store

WALL = (*BACKGROUND[:4], 0.0, 0.0)
FLOW = Dis(quality="lean", gaps=(1, 2))


def no_features(frames):
    return np.zeros((frames, 1, 1, 0), np.int8)


@pytest.mark.slow
@pytest.mark.parametrize("span", [6, 96])
def test_flows_give_the_true_tracks_mostly_of_what_moves(span, monkeypatch):
    monkeypatch.setattr(chained, "SPAN_FRAMES", span)
    options = LongTrackOptions(per_frame=60)
    found = chained_tracks(made.images(), FLOW, exact_tracks().appearance, options, 0, 1)
    for t in (0, 4, FRAMES - 3):
        _, here, there = found.shown(t, t + 2)
        xy, visible, layer = made.truth(np.insert(here, 0, t, axis=1))
        assert np.median(np.linalg.norm(there - xy[:, t + 2], axis=-1)) < 0.3
        assert visible[:, t + 2].mean() > 0.8
        assert layer.mean() > 0.3  # the square covers 11 % of the frame
    monkeypatch.setattr(chained, "MIN_QUERIES_PER_THREAD", 16)
    monkeypatch.setattr(chained, "VOTES_AT_ONCE", 50)
    again = chained_tracks(made.images(), FLOW, exact_tracks().appearance, options, 0, 3)
    np.testing.assert_equal(vars(again), vars(found))


def from_stored_flows(folder, features=None, factor=1):
    """The tracks of flows that move everything by (2, 1) px per frame, in frames that are enlarged by ``factor``."""
    store = constant_store(folder, FRAMES, SIZE, (2, 1))
    masks = FlowMasks(check_flows(MatchVideo(store, features, MatchOptions(appearance_gap=1)), Rejections()), store)
    frames = np.zeros((FRAMES, factor * SIZE[0], factor * SIZE[1], 3), np.uint8)
    return chained_tracks(
        frames, FilteredFlows(store, masks), no_features(FRAMES), LongTrackOptions(per_frame=20), 0, 1
    )


@pytest.mark.slow
def test_tracks_are_occluded_where_the_filter_has_rejected_their_flows(tmp_path, monkeypatch):
    monkeypatch.setattr(chained, "SPAN_FRAMES", 6)
    features = np.ones((FRAMES, 4, 6, 2), np.float16)
    features[-2, ..., 0] = -1  # nothing resembles this frame, in which no track starts
    found = from_stored_flows(tmp_path, features)
    assert not len(found.shown(FRAMES - 2)[0])
    assert len(found.shown(FRAMES - 3, FRAMES - 1)[0]) > 20


@pytest.mark.slow_repeats
@pytest.mark.parametrize("factor", [2, 1])
def test_stored_flows_are_chained_window_by_window_in_enlarged_frames(tmp_path, monkeypatch, factor):
    monkeypatch.setattr(chained, "SPAN_FRAMES", 6)
    found = from_stored_flows(tmp_path, factor=factor)
    for t in range(FRAMES - 1):
        rows, here, there = found.shown(t, t + 1)
        assert len(rows) > 20
        np.testing.assert_allclose(there - here, np.broadcast_to([2 * factor, factor], here.shape), atol=0.01)


def plain_consensus(tracks, query, neighbours):
    """Positions [T, 2], support and similarity of one query, by the definition."""

    def feature(t, xy):
        at = (xy[::-1] + 0.5) * np.divide(tracks.appearance.shape[1:3], tracks.size) - 0.5
        found = np.array([map_coordinates(of, at[:, None], float, 1, "nearest")[0] for of in tracks.appearance[t].T.mT])
        return found / np.linalg.norm(found)

    rows, here = tracks.shown(int(query[0]))
    distance = np.linalg.norm(here - query[1:], axis=1)
    near = distance.argsort()[:neighbours]
    proposed, visible = tracks.xy[rows[near]] + (query[1:] - here[near])[:, None], tracks.visible[rows[near]]
    own = feature(int(query[0]), query[1:])
    cosine = np.array([[feature(t, xy) @ own for t, xy in enumerate(track)] for track in proposed])
    prior = np.exp(votes.SHARPNESS[1] * cosine.mean(1, where=visible)) / (distance[near] + votes.SOFTENING) ** 2
    weight = visible * prior[:, None] * np.exp(votes.SHARPNESS[0] * cosine)
    xy = proposed[weight.argmax(0), np.arange(tracks.span)]
    for _ in range(votes.ROUNDS):
        share = weight / np.sqrt(((proposed - xy) ** 2).sum(-1) + 1)
        xy = (share[..., None] * proposed).sum(0) / share.sum(0)[:, None]
    return xy, prior @ visible / prior.sum(), np.array([feature(t, np.nan_to_num(at)) @ own for t, at in enumerate(xy)])


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:invalid value")
def test_the_compiled_consensus_is_its_definition():
    random, tracks = np.random.default_rng(0), exact_tracks(count=300)
    noisy = tracks.xy + random.normal(size=tracks.xy.shape).astype(np.float32)
    tracks = replace(tracks, xy=noisy, appearance=random.integers(-127, 127, (FRAMES, 5, 7, 3), np.int8))
    queries = made.random_queries(12, seed=1)
    found = votes.consensus(tracks, queries, np.zeros(12, np.int64), FRAMES, 6)
    for n, query in enumerate(queries):
        xy, support, similarity = plain_consensus(tracks, query, 6)
        np.testing.assert_allclose(found.xy[n], xy, atol=1e-3)  # float32
        np.testing.assert_allclose(found.support[n], support, atol=1e-4)
        np.testing.assert_allclose(found.similarity[n][support > 0], similarity[support > 0], atol=1e-3)


@pytest.mark.slow
def test_neighbours_find_a_lost_track_and_leave_an_occluded_one():
    true, start = exact_tracks(), made.random_queries(2500)[:, 0].astype(int)
    lost = (np.arange(2500)[:, None] % 4 == 0) & (np.arange(FRAMES) > start[:, None]) & true.visible
    found = corrected(replace(true, xy=true.xy + np.float32(9) * lost[..., None], visible=true.visible & ~lost), start)
    assert found.visible[lost].mean() > 0.95
    assert np.percentile(np.linalg.norm(found.xy - true.xy, axis=-1)[lost & found.visible], 95) < 0.5
    assert found.visible[~true.visible].mean() < 0.25  # all of this background looks alike, so some go with the square


def test_the_camera_is_the_background_although_most_tracks_lie_on_the_square():
    tracks, layer = exact_tracks(), made.truth(made.random_queries(2500))[2]
    rows = np.concatenate([np.flatnonzero(layer == 1).repeat(12), np.flatnonzero(layer == 0)])
    camera = camera_of(replace(tracks, xy=tracks.xy[rows], visible=tracks.visible[rows], first=tracks.first[rows]))
    np.testing.assert_allclose(camera[:, :2, 2], np.outer(FRAMES // 2 - np.arange(FRAMES), BACKGROUND[4:]), atol=0.01)


def first_depths(tracks, layers):
    """The median first depth of each layer in frame 5, at the height of the square."""
    depth = depth_maps(tracks, track_depths(tracks, camera_of(tracks)))[5]
    rows, columns = np.indices(depth.shape) + 0.5
    xy = np.stack([columns * SIZE[1] / depth.shape[1], rows * SIZE[0] / depth.shape[0]], -1)
    layer = np.where((xy[..., 1] > 18) & (xy[..., 1] < 44), made.shown(xy, 5, layers), -1)
    return [np.median(depth[layer == k]) for k in range(len(layers))]


def before_a_plain_wall(layers):
    """Exact tracks, except those of the first layer that get occluded: on a plain wall, flows drag these along."""
    tracks, layer = exact_tracks(layers), made.truth(made.random_queries(2500), layers)[2]
    kept = (layer > 0) | tracks.visible.all(1) | (np.arange(2500) % 20 == 0)
    return replace(tracks, xy=tracks.xy[kept], visible=tracks.visible[kept], first=tracks.first[kept]), layer[kept]


@pytest.mark.slow
@pytest.mark.parametrize(
    "layers",
    [(BACKGROUND, SQUARE), (BACKGROUND, (0, 10, 50, 40, 5.0, 0.0), (70, -99, 12, 999, -5.0, 0.5))],
    ids=["fast in front", "slow pole before a fast thing"],
)
def test_the_first_depth_has_the_order_of_the_layers(layers):
    assert (np.diff(first_depths(exact_tracks(layers), layers)) < -0.3).all()


def test_a_subject_whose_limb_is_lost_stays_in_front_of_its_background():
    tracks, layer = before_a_plain_wall((WALL, SQUARE))
    tracks.visible[(layer == 1) & (tracks.xy[:, 0, 1] < 28), 7:] = False
    wall, square = first_depths(tracks, (WALL, SQUARE))
    assert square < wall - 0.3


def test_a_still_pole_goes_in_front_of_the_subject_without_the_wall_behind_both():
    layers = WALL, (14, 18, 40, 26, 2.0, 0.0), (54, -99, 10, 999, 0.0, 0.0)
    assert (np.diff(first_depths(before_a_plain_wall(layers)[0], layers)) < -0.3).all()


def test_whole_tracks_are_cut_into_windows():
    true = exact_tracks(count=200)
    xy, visible = true.xy.swapaxes(0, 1), true.visible.T
    found = given_tracks(xy, visible, replace(true, xy=true.xy[:0, :6]))
    for t in range(FRAMES - 1):
        assert set(map(tuple, found.shown(t, t + 1)[2])) == set(map(tuple, true.shown(t, t + 1)[2]))


def test_compact_features_keep_what_differs_and_drop_what_all_share():
    kind = np.random.default_rng(0).integers(3, size=(2, 6, 9))
    found = compact(np.float16(np.eye(40)[kind] * 0.2 + 0.15)).reshape(-1, 32) / 127  # cosines of 0.96 and more before
    same = kind.reshape(-1, 1) == kind.ravel()
    assert (found @ found.T)[same].min() > 0.97
    assert (found @ found.T)[~same].max() < 0


@pytest.mark.parametrize("change", [{"first": np.full(5, 3)}, {"xy": np.zeros((5, 3, 2), "f")}, {"schema_version": 2}])
def test_a_file_opens_whole_or_not_at_all(tmp_path, change):
    tracks = exact_tracks(count=5)
    save_long_tracks(tmp_path / "tracks.npz", tracks)
    np.testing.assert_equal(vars(load_long_tracks(tmp_path / "tracks.npz")), vars(tracks))
    atomic.save_npz(tmp_path / "tracks.npz", **atomic.load_npz(tmp_path / "tracks.npz") | change)
    with pytest.raises(ArtifactError, match="does not contain long tracks"):
        load_long_tracks(tmp_path / "tracks.npz")
