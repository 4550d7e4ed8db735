"""The semantic search, with a mock network that knows things by their colour."""

import logging

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.long_tracks import LongTracks, load_long_tracks, save_long_tracks
from everypoint.base.track_arrays import TracksWithError
from everypoint.config.presets import load_preset
from everypoint.config.sections import FramesOptions
from everypoint.config.tracking.semantic import SemanticOptions
from everypoint.correspondences.features import key_frames
from everypoint.correspondences.features.key_frames import KeyFrame, LiveKeyFrames, stored_key_frames
from everypoint.correspondences.features.zoom import Grid
from everypoint.data.scenes.presets import preset
from everypoint.data.scenes.render import render
from everypoint.errors import AssetError
from everypoint.geometry import length
from everypoint.supervision.long_tracks.mended import mended
from everypoint.trackers.redetection.semantic.search import SemanticSearch, without_search
from everypoint.trackers.redetection.semantic.shifts import shifts_of
from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.correspondences.flow.scenes import shifted_texture
from tests.unit.supervision.long_tracks.made import small
from tests.unit.trackers import walker
from tests.unit.trackers.quick.resting import leave_points_at_rest

FRAMES, SIZE, LOST = 16, (140, 256), 4
RED, DARKER = (250, 0, 0), (235, 0, 0)
FOOT = np.float32([(30 + 4 * t, 40) for t in range(FRAMES)])
OTHER = FOOT + np.float32([90, 60])
QUERY = np.float32([[0, *FOOT[0]]])
RADIUS = 9  # a match is right if it lies on the disc


@pytest.fixture
def encoded(monkeypatch):
    """The images that the network has seen."""
    seen = []
    waves = np.random.default_rng(0).normal(size=(3, 16)).astype(np.float32) / 70

    def network(image):
        seen.append(image)
        phases = cv2.resize(image, None, fx=1 / 14, fy=1 / 14, interpolation=cv2.INTER_AREA) @ waves
        return np.dstack([np.cos(phases), np.sin(phases)])

    monkeypatch.setattr(key_frames, "open_network", lambda *_: network)
    return seen


def video(*discs):
    """Each disc is a path, a colour, and the frames that show it."""
    frames = 110 + shifted_texture(1, SIZE, (0, 0)).repeat(FRAMES, 0) // 3
    for path, colour, times in discs or [(FOOT, RED, range(FRAMES))]:
        for t in times:
            cv2.circle(frames[t], path[t].astype(int).tolist(), RADIUS, colour, -1)
    return frames


def left_behind(path=FOOT, lost=LOST):
    visible = (np.arange(FRAMES) < lost)[:, None]
    xy = path[np.minimum(np.arange(FRAMES), lost - 1), None]
    return TracksWithError(xy, visible, np.float32(visible), np.ones(visible.shape, np.float32))


def search_in(frames, weights="dinov2-vits14", **more):
    return SemanticSearch(frames, LiveKeyFrames(frames, SemanticOptions(weights=weights), "cpu"), **more)


@pytest.mark.slow
def test_a_lost_point_is_found_in_all_frames_and_rated_as_coarse(encoded):
    old = left_behind()
    found = search_in(video()).redetect(old, QUERY)
    assert (length(found.tracks[:, 0] - FOOT) < RADIUS).all()
    assert found.visible[6:].all()
    assert (found.confidence[6:] <= 0.5).all()
    assert (found.error[6:] > 2).all()
    for new, before in zip(found, old, strict=True):
        np.testing.assert_array_equal(new[:LOST], before[:LOST])


@pytest.mark.slow
def test_the_network_runs_only_for_lost_points_and_once_per_key_frame(encoded):
    search = search_in(video())
    search.redetect(left_behind(lost=FRAMES), QUERY)
    with without_search():
        search.redetect(left_behind(), QUERY)
    assert not encoded
    search.redetect(left_behind(), QUERY)
    search.redetect(left_behind(lost=7), QUERY)
    assert len(encoded) == 6


@pytest.mark.slow
def test_a_point_stays_on_its_leg_while_the_other_one_is_more_alike(encoded):
    frames = video((FOOT, RED, range(FRAMES)), (OTHER, RED, range(FRAMES)), (FOOT, DARKER, range(8, 11)))
    assert (length(search_in(frames).redetect(left_behind(), QUERY).tracks[:, 0] - FOOT) < RADIUS).all()


def test_neighbours_tell_how_far_a_body_has_jumped_although_its_feet_are_twins():
    grid = Grid(np.arange(0, 410, 10), np.arange(0, 110, 10))
    random = np.random.default_rng(0)
    body = random.normal(size=(4, 6, 32)) + 2 * random.normal(size=32)
    body[3, 0] = body[3, 5]
    before = random.normal(size=(10, 40, 32))
    after = before.copy()
    before[3:7, 2:8] = after[3:7, 22:28] = body
    frames = [KeyFrame.of(grid, np.float32(tokens), np.zeros((2, 2))) for tokens in (before, after)]
    shifts = shifts_of(*frames, px=1.0).reshape(10, 40, 2)
    np.testing.assert_allclose(shifts[6, [2, 7]], [(200, 0), (200, 0)], atol=8)
    np.testing.assert_allclose(shifts[0], 0, atol=2)


@pytest.mark.slow
def test_a_point_that_is_shown_without_confidence_is_searched(encoded):
    old = left_behind()
    old = old._replace(visible=np.ones_like(old.visible), confidence=np.maximum(old.confidence, 0.2))
    assert (length(search_in(video()).redetect(old, QUERY).tracks[6:, 0] - FOOT[6:]) < RADIUS).all()


@pytest.mark.slow
def test_an_occluded_point_stays_occluded(encoded):
    frames = video((FOOT, RED, range(LOST)), (OTHER, (0, 0, 250), range(FRAMES)))
    found = search_in(frames).redetect(left_behind(), QUERY)
    assert not found.visible[LOST:].any()
    np.testing.assert_array_equal(found.tracks, left_behind().tracks)


@pytest.mark.slow
def test_the_ground_is_not_searched(encoded):
    old = left_behind(np.tile(np.float32([200, 110]), (FRAMES, 1)))
    found = search_in(video()).redetect(old, np.float32([[0, 200, 110]]))
    np.testing.assert_array_equal(found.visible, old.visible)


@pytest.mark.slow
def test_a_point_crosses_no_cut(encoded):
    found = search_in(video(), cuts=[10]).redetect(left_behind(), QUERY)
    assert found.visible[9, 0]
    assert not found.visible[10:].any()


def test_a_point_stays_on_its_object(encoded):
    labels = (video()[..., 1] == 0).astype(np.uint8)
    labels[10:] *= 2
    found = search_in(video(), labels=labels.__getitem__).redetect(left_behind(), QUERY)
    assert not found.visible[12:].any()
    np.testing.assert_array_equal(found.tracks[12:], left_behind().tracks[12:])


def test_long_tracks_are_mended_and_store_their_key_frames(encoded, tmp_path, monkeypatch):
    by_cosine = {of: {"always": -6.0, "cosine": 10.0} for of in ("visible", "right", "error")}  # not a trained one
    monkeypatch.setattr("everypoint.trackers.redetection.semantic.search.weights_of", lambda _: by_cosine)
    old = left_behind(lost=6)
    first = np.full(4, 2)  # a window within the video
    xy, visible = (of[2:].swapaxes(0, 1).repeat(4, 0) for of in old[:2])
    tracks = LongTracks(xy, visible, first, np.zeros((FRAMES, 1, 1, 0), np.int8), SIZE)
    keys = search_in(video()).keys
    save_long_tracks(tmp_path / "tracks.npz", mended(tracks, 3, video(), keys, []))
    new = load_long_tracks(tmp_path / "tracks.npz")
    assert new.visible[0, 7:].all()
    assert (length(new.xy[0] - FOOT[2:]) < RADIUS).all()
    np.testing.assert_array_equal(new.xy[3], xy[3])  # another tracker's
    np.testing.assert_equal(stored_key_frames(new).known, keys.known)


@pytest.mark.slow
def test_long_tracks_store_their_key_frames_also_if_none_is_lost(encoded):
    """Otherwise their model would count as fitted without DINOv2."""
    appearance = np.zeros((FRAMES, 1, 1, 0), np.int8)
    tracks = LongTracks(FOOT[None], np.ones((1, FRAMES), bool), np.zeros(1, int), appearance, SIZE)
    keys = search_in(video()).keys
    new = mended(tracks, 1, video(), keys, [])
    np.testing.assert_array_equal(stored_key_frames(new).times, keys.times)
    np.testing.assert_array_equal(new.xy, tracks.xy)


@pytest.fixture
def offline(monkeypatch, tmp_path):
    monkeypatch.setenv("EVERYPOINT_OFFLINE", "1")
    monkeypatch.setattr("everypoint.data.assets.fetch._at_hand", lambda *_: None)
    key_frames.open_network.cache_clear()
    yield
    key_frames.open_network.cache_clear()


def test_weights_that_a_user_has_named_must_exist(offline):
    with pytest.raises(AssetError, match="does not exist"):
        search_in(video(), "my/dino.pth").redetect(left_behind(), QUERY)


def covered():
    frames = video()
    frames[8:, :, :150] = shifted_texture(1, SIZE, (0, 0))[:, ::-1, :150]
    return frames


def searching(folder):
    """Options with which quick searches these small frames."""
    return {"features": {"weights": random_resnet(folder)[1]}, "semantic_everywhere": True}


@pytest.mark.slow
def test_without_weights_quick_warns_once_and_records_it(offline, tmp_path, caplog):
    options = searching(tmp_path)
    plain = everypoint.track(covered(), QUERY, options=options | {"semantic": None}, on_cut="ignore")
    with caplog.at_level(logging.WARNING):
        found = [everypoint.track(covered(), QUERY, options=options, on_cut="ignore") for _ in range(2)][-1]
    assert caplog.text.count("not searched with DINOv2") == 1
    assert (found.meta["semantic"], plain.meta.get("semantic")) == ("not searched", None)
    np.testing.assert_array_equal(found.xy, plain.xy)


@pytest.mark.slow
def test_a_saved_model_searches_without_the_network(encoded, tmp_path, monkeypatch):
    options = small("motion-model", 20) | {"features": {"weights": random_resnet(tmp_path)[1]}}
    model = everypoint.fit(covered(), "motion-model", options=options, on_cut="ignore")
    model.save(tmp_path / "model.pt")
    expected = model.track(grid=8)
    searches = []
    own = SemanticSearch.matches
    monkeypatch.setattr(SemanticSearch, "matches", lambda *given: searches.append(1) or own(*given))
    found = everypoint.load_model(tmp_path / "model.pt", covered()).track(grid=8)
    assert searches
    assert len(encoded) == 6
    assert "semantic" not in found.meta
    np.testing.assert_array_equal(found.xy, expected.xy)


@pytest.mark.slow
def test_quick_selects_the_matches_of_a_foot_that_its_other_sources_have_lost(encoded, tmp_path, monkeypatch):
    leave_points_at_rest(monkeypatch)
    monkeypatch.setattr("everypoint.trackers.quick.step_tracker.EVERY_FRAME_SOURCES", ())
    path = FOOT + (np.arange(FRAMES) >= LOST)[:, None] * np.float32([110, 70])
    options = searching(tmp_path) | {"focus": False}
    with_search, without = (
        everypoint.track(video((path, RED, range(FRAMES))), QUERY, options=options | more, on_cut="ignore")
        for more in ({}, {"semantic": None})
    )
    assert (length(without.xy[8:, 0] - path[8:]) > 50).all()
    assert (length(with_search.xy[8:, 0] - path[8:]) < 2 * RADIUS).all()
    assert (with_search.confidence[8:] <= 0.5).all()
    np.testing.assert_allclose(with_search.xy[:2], without.xy[:2], atol=0.01)


def test_small_frames_get_fewer_cells_and_key_frames():
    large, small = (SemanticOptions().for_frames(size) for size in ((480, 854), (256, 256)))
    assert [(of.cells, of.every) for of in (large, small)] == [(700, 3), (273, 6)]


def test_small_frames_are_searched_only_on_request():
    presets = [load_preset("quick", {"quick": {"semantic_everywhere": value}}) for value in (False, True)]
    sizes = (480, 854), (256, 256), (100, 2000)
    assert [[of.has_semantic_search(size) for size in sizes] for of in presets] == [[1, 0, 0], [1, 1, 0]]


@pytest.fixture
def searches(monkeypatch):
    """Those that a tracker has started. They find nothing."""
    started = []
    monkeypatch.setattr(SemanticSearch, "lost", lambda search, *_: started.append(search) or np.zeros(0, int))
    return started


@pytest.mark.slow
def test_quick_gives_its_search_the_objects(searches, tmp_path):
    clip = everypoint.open_clip(covered(), options=searching(tmp_path))
    labels = (video()[..., 1] == 0).astype(np.uint8)
    clip.with_labels(labels.__getitem__).track(QUERY, ["foot"])
    np.testing.assert_array_equal(searches[0].labels(range(3, 5)), labels[3:5])


@pytest.mark.slow
def test_a_video_that_was_not_scanned_has_the_same_cuts_in_its_search(searches, tmp_path):
    """As in the viewer."""
    frames = np.concatenate(
        [
            render(preset(name, SIZE, 40, seed), frames=range(5), samples=1)
            for seed, name in enumerate(("parallax", "occluder"))
        ]
    )
    frames[5:, ..., 0] //= 4
    options = searching(tmp_path)
    everypoint.open_clip(frames, options=options).track(QUERY)
    clip = everypoint.open_clip(frames, options=options, on_cut="ignore")
    clip.preparation.cut_threshold = FramesOptions().cut_threshold
    clip.track(QUERY)
    assert [list(search.cuts) for search in searches] == [[5], [5]]


@pytest.mark.slow
def test_cuts_are_found_in_whole_frames_although_only_a_region_is_searched(searches, tmp_path, monkeypatch):
    scanned = []
    monkeypatch.setattr(
        "everypoint.trackers.quick.preparation.find_cuts", lambda frames, _: scanned.append(frames) or []
    )
    clip = everypoint.open_clip(walker.walker(4, pan=0), options=searching(tmp_path))
    clip.preparation.cut_threshold = FramesOptions().cut_threshold
    clip.track([(0, *walker.FOOT)])
    assert [frames.shape[1:3] for frames in scanned] == [walker.SIZE]
    assert searches[0].images.shape[2] < walker.SIZE[1]
