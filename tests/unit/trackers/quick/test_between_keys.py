"""The frames between key frames are measured, and not interpolated."""

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.points import Corrections
from everypoint.base.track_arrays import TracksWithError
from everypoint.correspondences.features.resnet import Trunk
from everypoint.correspondences.flow.key_motion import KeyMotion
from everypoint.trackers.quick.between_keys import UNCONFIRMED_CONFIDENCE, WindowKeys
from everypoint.trackers.quick.preparation import WHITENED_FRAMES
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.selection import candidates
from everypoint.trackers.selection.candidates import Candidate
from everypoint.trackers.track_inputs import TrackInputs
from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.correspondences.flow.test_key_motion import panned
from tests.unit.trackers.quick.short_steps import shorten_steps
from tests.unit.trackers.test_independence import CHEAP, TOLERANCE_PX

TIMES, KEYS = np.arange(25), np.arange(0, 25, 6)
SWING = 0.5 * np.sin(2 * np.pi * TIMES / 3)  # at rest in all key frames
QUERIES = np.float32([(0, 40, 40), (7, 80, 64), (16, 110, 90), (23, 60, 95)])


def truth(shifts, queries):
    return queries[:, 1:] + (shifts[:, None] - shifts[queries[:, 0].astype(int)])[..., None] * (1, 0)


def with_keys(frames, scanned):
    """The frames with the ``KEYS``, and with the flows of the ``scanned`` ones."""
    keys = WindowKeys.of(KeyMotion(scanned, chosen=KEYS), range(len(frames)))
    return AllFrames.of(TrackInputs(frames))._replace(keys=keys)


def extended(frames, follow, queries):
    """The tracks in all frames, given a tracker of the key frames."""
    key_queries, is_confirmed = frames.on_key_frames(queries)
    found = follow(key_queries)
    extension = frames.extend([candidates.tracked("track", found.tracks, found.visible)], queries)
    confidence = extension.spread(found.confidence)[0] * ~extension.is_covered[0]
    confidence[:, ~is_confirmed] = confidence[:, ~is_confirmed].clip(max=UNCONFIRMED_CONFIDENCE)
    error = np.full_like(confidence, np.nan)
    return TracksWithError(extension.xy[0], extension.shows(found.visible), confidence, error)


def tracked(frames, shifts, hidden_from=99, scanned=None):
    """The tracks of the queries, given exact ones in the key frames."""

    def exact(queries):
        visible = np.tile(hidden_from > KEYS[:, None], len(queries))
        return TracksWithError(truth(shifts[KEYS], queries), visible, 0.9 * visible, 0.5 * visible)

    return extended(with_keys(frames, frames if scanned is None else scanned), exact, QUERIES)


@pytest.mark.slow
@pytest.mark.parametrize("shifts", [SWING, 2.0 * np.abs(TIMES % 6 - 3)], ids=["swing", "bounce"])
def test_motion_that_no_key_frame_shows_is_measured(shifts):
    found = tracked(panned(shifts), shifts)
    np.testing.assert_allclose(found.tracks, truth(shifts, QUERIES), atol=0.06)  # an alignment ends below 0.04 px
    assert found.visible.all()


@pytest.mark.slow
def test_repeated_frames_are_no_reason_for_a_key_frame_and_repeat_their_positions():
    shifts = (0.1 * np.arange(49)).repeat(2)[:-1]
    assert KeyMotion(panned(shifts)).times(range(97)).tolist() == list(range(0, 97, 16))
    shifts = SWING.repeat(4)[:25]
    np.testing.assert_allclose(tracked(panned(shifts), shifts).tracks, truth(shifts, QUERIES), atol=0.06)


@pytest.mark.slow
def test_steady_motion_is_measured_where_the_flows_have_failed():
    shifts = 4.0 * (TIMES - 12).clip(-6, 6)
    jump = panned(np.where(TIMES % 6, 0.0, 20.0))  # whose flows and progress are of no use
    found = tracked(panned(shifts), shifts, scanned=jump)
    np.testing.assert_allclose(found.tracks[:, 0], truth(shifts, QUERIES)[:, 0], atol=0.06)


@pytest.mark.slow
@pytest.mark.parametrize("noise", [0, 3])
def test_the_flow_of_a_passing_thing_drags_no_point_across_a_plain_table(noise):
    table = np.random.default_rng(0).normal(120, noise, (25, 128, 160, 3)).astype(np.uint8)
    found = tracked(table, 0.0 * TIMES, scanned=panned(1.0 * TIMES))
    assert np.abs(found.tracks - QUERIES[:, 1:]).max() < 0.01
    assert found.visible.all()


@pytest.mark.slow
def test_a_swing_is_measured_although_the_flows_follow_a_passing_thing():
    found = tracked(panned(SWING), SWING, scanned=panned(1.0 * TIMES))
    np.testing.assert_allclose(found.tracks, truth(SWING, QUERIES), atol=0.06)


@pytest.mark.slow
def test_a_bounce_that_is_lost_at_its_query_leaves_the_key_frames_as_they_are():
    still, shifts = panned(0.0 * TIMES), 5 * (3 - np.abs(TIMES % 6 - 3))
    frames = still.copy()
    for frame, shift in zip(frames, shifts):
        cv2.circle(frame, (60 + int(shift), 64), 6, (250, 20, 20), -1)

    def exact(queries):
        shown = np.ones((len(KEYS), 1))
        return TracksWithError(shown[..., None] * (60, 64), shown > 0, shown, shown)

    found = extended(with_keys(frames, still), exact, np.float32([(9, 75, 64)]))
    assert (found.tracks[KEYS] == (60, 64)).all()


def test_candidates_that_agree_share_a_measurement_and_another_one_gets_its_own():
    frames, query = panned(SWING), QUERIES[:1]
    frames[9, 90:110, 90:110] = (200, 40, 40)
    places = np.float32([(40, 40), (41, 40), (100, 100)])
    candidates = [Candidate("resting", np.tile(xy, (len(KEYS), 1, 1))) for xy in places]
    found = with_keys(frames, frames).extend(candidates, query)
    assert np.argwhere(found.is_covered).tolist() == [[2, 9, 0]]
    expected = places[:, None] + SWING[:, None] * (1, 0)
    np.testing.assert_allclose(found.xy[:, :, 0], expected, atol=0.06)  # the swing is 0 in frame 9
    np.testing.assert_allclose(found.xy[1] - found.xy[0] - (1, 0), 0, atol=1e-4)
    np.testing.assert_allclose(found.spread(KEYS[:, None])[:, KEYS, 0], np.tile(KEYS, (3, 1)))


@pytest.mark.slow
def test_an_occlusion_of_one_frame_is_found():
    frames = panned(SWING)
    frames[9, 30:50, 30:50] = (200, 40, 40)
    found = tracked(frames, SWING)
    assert np.argwhere(~found.visible).tolist() == [[9, 0]]
    assert found.confidence[9, 0] == 0


@pytest.mark.slow
@pytest.mark.parametrize("first", [7, 11])
def test_an_occlusion_begins_in_its_own_frame(first):
    frames = panned(SWING)
    frames[first:, 30:50, 30:50] = (200, 40, 40)
    np.testing.assert_array_equal(tracked(frames, SWING, first).visible[:, 0], first > TIMES)


@pytest.fixture
def options(tmp_path):
    return CHEAP | {"features": {"weights": random_resnet(tmp_path)[1]}, "semantic": None}


@pytest.mark.slow
@pytest.mark.parametrize("window", [96, 6], ids=["whole", "windows"])
def test_quick_keeps_a_swing_and_tracks_points_independently(options, monkeypatch, window):
    shorten_steps(monkeypatch, window, lag=window // 3)
    monkeypatch.setattr("everypoint.trackers.quick.head_start.CERTAIN", 2)  # template alignment finishes no point alone
    wave = np.sin(2 * np.pi * np.arange(48) / 3)
    shifts = 0.5 * wave + 0.1 * np.arange(48)
    clip = everypoint.open_clip(panned(shifts), options=options)
    assert len(clip.preparation.motion.times(range(48))) < 20
    found = clip.track(QUERIES)
    np.testing.assert_allclose(wave @ (found.xy - truth(shifts, QUERIES))[..., 0] / (wave @ wave), 0, atol=0.025)  # 5 %
    for rows in ([1], [3, 0]):
        np.testing.assert_allclose(clip.track(QUERIES[rows]).xy, found.xy[:, rows], atol=TOLERANCE_PX)
    np.testing.assert_allclose(list(clip.follow(QUERIES))[-1].xy, found.xy, atol=TOLERANCE_PX)
    place = np.float32([(35, 70, 50)])
    corrected = clip.track(QUERIES[:1], corrections=Corrections(np.zeros(1, int), place, np.ones(1, bool)))
    np.testing.assert_allclose(corrected.xy[35:], truth(shifts, place)[35:], atol=0.2)


@pytest.mark.slow
@pytest.mark.parametrize("every_frame", [False, True])
def test_overlapping_windows_encode_each_key_frame_once(options, monkeypatch, every_frame):
    shorten_steps(monkeypatch, 8, lag=3)
    monkeypatch.setattr("everypoint.trackers.quick.head_start.CERTAIN", 2)  # no window is skipped
    calls, forward = [], Trunk.forward
    monkeypatch.setattr(Trunk, "forward", lambda *given: calls.append(1) or forward(*given))
    frames = panned(2 * np.arange(13), (64, 80)).repeat(2, 0)
    everypoint.track(frames, [(0, 20, 30)], options=options | {"every_frame": every_frame})
    assert len(calls) == (26 if every_frame else 14) + WHITENED_FRAMES


def test_a_query_on_a_thin_thing_reaches_its_key_frame_although_the_flows_miss_it():
    shifts, queries = 3 * (TIMES - 12).clip(-6, 0), np.float32([(9, 81, y) for y in (30, 60, 90)])
    still, rod = panned(0.0 * shifts), np.random.default_rng(0).integers((170, 0, 0), (250, 80, 80), (32, 1, 3))
    frames = still.copy()
    for frame, shift in zip(frames, shifts):
        frame[:, 88 + shift : 95 + shift] = rod.repeat(4, 0)

    on_keys, _ = with_keys(frames, still).on_key_frames(queries)
    expected = truth(shifts, queries)[KEYS[on_keys[:, 0].astype(int)], range(3)]
    np.testing.assert_allclose(on_keys[:, 1:], expected, atol=0.5)
