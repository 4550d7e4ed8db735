"""The sources, and the selection among them with the bundled weights. Neither needs a download here."""

from unittest.mock import Mock

import numpy as np
import pytest

import everypoint
from everypoint.config.flow import Dis
from everypoint.config.presets import load_preset
from everypoint.correspondences.flow.live import LiveFlows
from everypoint.correspondences.flow.pairs import plan_pairs
from everypoint.geometry import length
from everypoint.trackers.base import open_tracker
from everypoint.trackers.quick import step_tracker
from everypoint.trackers.quick.past import KeyPast, Past
from everypoint.trackers.quick.rating import Rater
from everypoint.trackers.quick.sources import moving, rigid
from everypoint.trackers.quick.sources.live_pass import LivePass
from everypoint.trackers.quick.sources.paths import needs_no_search
from everypoint.trackers.quick.sources.semantic import SemanticSource
from everypoint.trackers.quick.video import AllFrames, KeyVideo
from everypoint.trackers.selection.candidates import tracked
from everypoint.trackers.selection.decision import ABSENT, RatedCandidates
from everypoint.trackers.selection.network import WEIGHTS, load_network
from everypoint.trackers.track_inputs import TrackInputs
from tests.unit.trackers.flight.test_following import FRAMES, HIT, LEVEL, filmed
from tests.unit.trackers.live.scenes import PAN, SIZE, panning, texture, with_ball
from tests.unit.trackers.quick.resting import leave_points_at_rest


def selected(frames, queries, **inputs):
    """The tracks of quick, with colours as its features."""
    preset = load_preset("quick", {"quick": {"flow": {"gaps": [1, 2]}}})
    flows = LiveFlows(frames, preset.flow, plan_pairs(len(frames), preset.flow.gaps))
    inputs = TrackInputs(frames, flows, features=np.float16(frames[:, 4::8, 4::8]) - 128, **inputs)
    found = open_tracker(preset, inputs)(np.float32(queries) - np.float32([0, 0.5, 0.5]))
    return found._replace(tracks=found.tracks + 0.5)


def test_a_ball_is_selected_and_the_floor_keeps_its_track(monkeypatch):
    leave_points_at_rest(monkeypatch)
    found = selected(filmed(HIT), [(0, *HIT[0]), (0, *HIT[5])])
    assert np.mean(found.visible[:, 0] & (length(found.tracks[:, 0] - HIT) < 3)) > 0.9
    assert (length(found.tracks[:, 1] - HIT[5]) < 1).all()


@pytest.mark.slow
def test_a_distinct_ball_is_shown_although_the_networks_underrate_it(monkeypatch):
    leave_points_at_rest(monkeypatch)
    rated = Rater._rated

    def underrated(*given):
        found = rated(*given)
        return found._replace(merit=found.merit / 20)

    monkeypatch.setattr(Rater, "_rated", underrated)
    found = selected(filmed(HIT), [(0, *HIT[0])])
    assert np.mean(found.visible[:, 0] & (length(found.tracks[:, 0] - HIT) < 3)) > 0.9


@pytest.mark.slow
def test_a_semantic_match_does_not_replace_a_visible_ball(monkeypatch):
    leave_points_at_rest(monkeypatch)
    sure = np.ones((1, FRAMES, 1), np.float32)
    match = RatedCandidates(np.full((1, FRAMES, 1, 2), 9, np.float32), 2 * sure, 0 * sure, ABSENT * sure, sure, sure)
    search = Mock(**{"lost.return_value": np.array([0])})
    monkeypatch.setattr(SemanticSource, "__init__", lambda own, frames, _: vars(own).update(_frames=frames))
    monkeypatch.setattr(SemanticSource, "_search", search, raising=False)
    monkeypatch.setattr(SemanticSource, "_rated", lambda *_: match)
    found = selected(filmed(HIT), [(0, *HIT[0])])
    assert search.matches.called
    assert np.mean(found.visible[:, 0] & (length(found.tracks[:, 0] - HIT) < 3)) > 0.9


@pytest.mark.slow
def test_no_ball_is_followed_across_a_cut(monkeypatch):
    leave_points_at_rest(monkeypatch)
    found = selected(filmed(LEVEL), [(0, *LEVEL[0])], cuts=(15,))
    np.testing.assert_allclose(found.tracks[:15, 0], LEVEL[:15], atol=3)
    assert (length(found.tracks[15:, 0] - LEVEL[0]) < 3).all()


@pytest.mark.slow
def test_a_hidden_ball_is_not_confidently_placed_on_its_resting_twin():
    frames = filmed(LEVEL, np.tile([135, 110], (FRAMES, 1)), radius=6, shutter=0)
    frames[:, :, 150:] = 30
    found = selected(frames, [(0, *LEVEL[0])])
    np.testing.assert_allclose(found.tracks[:15, 0], LEVEL[:15], atol=3)
    assert found.confidence[19:].max() < 0.7


def test_a_pass_follows_its_rows_both_ways_and_leaves_the_others():
    frames, queries = panning(7), np.float32([[3, 100, 80], [0, 60, 60], [6, 150, 120]])
    flows = LiveFlows(frames, Dis(), plan_pairs(7, (1, 2)))
    inputs = TrackInputs(frames, flows, features=np.float16(frames[:, 2::4, 2::4]) - 128)
    every, video = AllFrames.of(inputs), KeyVideo.of(load_preset("quick"), inputs, "cpu")
    past = KeyPast.of(Past.empty(every, queries), every, video, queries)
    found = LivePass(inputs).candidate(past, past.live_pass, np.array([0, 2]))
    steps = (np.arange(7)[:, None] - queries[:, 0]) * [1, 0, 1]
    np.testing.assert_allclose(found.xy, queries[:, 1:] + steps[..., None] * PAN, atol=1)
    assert (found.cue("followed") == [1, 0, 1]).all()


def test_only_a_difficult_point_gets_the_pass_and_its_track_is_the_same_alone(monkeypatch):
    frames, passed, candidate = panning(8), [], LivePass.candidate
    frames[3:, 40:80, 40:80] = 128  # covers the first point
    monkeypatch.setattr(LivePass, "candidate", lambda *given: passed.append(given[1].queries) or candidate(*given))
    queries = [(0, 60, 60), (0, 150, 120), (0, 170, 90)]
    found = selected(frames, queries)
    np.testing.assert_array_equal(passed, [[(0, 59.5, 59.5)]])
    np.testing.assert_allclose(found.tracks[:, 1], (150, 120) + np.arange(8)[:, None] * PAN, atol=0.2)
    assert found.visible[:, 1:].all()
    for number in range(2):
        np.testing.assert_allclose(selected(frames, [queries[number]]).tracks[:, 0], found.tracks[:, number], atol=1e-3)


def track_of(xy, *, visible=True, held=False):
    """The track [T, N, 2] as the sources of every frame get it."""
    return tracked("track", xy, np.full(xy.shape[:2], visible)).with_cues({"held": np.full(xy.shape[:2], held)})


def test_a_point_is_settled_if_it_is_held_in_all_frames_that_show_it():
    frames = panning(8)
    leaving = np.where(np.array(PAN) > 0, np.subtract(SIZE[::-1], 8), 8)
    track = track_of(np.float32([(90, 80), (120, 90), leaving] + np.arange(8)[:, None, None] * PAN), held=True)
    track.cue("held")[-1, 1:] = False
    assert needs_no_search(track, frames, np.insert(track.xy[0], 0, 0, axis=1), "easy").tolist() == [True, False, True]


def test_a_settled_point_gets_no_rigid_template():
    frames, xy = panning(4), np.float32([(90, 80)] + np.arange(4)[:, None, None] * PAN)
    source, queries = rigid.open_source(TrackInputs(frames)), np.float32([[0, 90, 80]])
    assert [source(queries, [track_of(xy, held=held)])[0].visible.sum() for held in (False, True)] == [3, 0]


def test_a_tiny_thing_is_followed_although_a_template_confirms_the_floor():
    frames = filmed(LEVEL, radius=2, shutter=0)
    queries, resting = np.float32([[0, *LEVEL[0] - 0.5]]), np.tile(LEVEL[0] - 0.5, (FRAMES, 1, 1))
    others = [track_of(resting, held=True), tracked("rigid", resting, np.ones((FRAMES, 1), bool))]
    (path,) = moving.open_source(TrackInputs(frames))(queries, others)
    np.testing.assert_allclose(path.xy[:, 0], LEVEL - 0.5, atol=2)


def test_a_template_does_not_follow_a_track_that_jumps_to_the_next_of_equal_things():
    frames, track = filmed(LEVEL, LEVEL - [30, 0], radius=6, shutter=0), np.float32(LEVEL[:, None] - 0.5)
    track[10:] -= [30, 0]
    given = track_of(track)
    (matches,) = rigid.open_source(TrackInputs(frames))(np.float32([[0, *track[0, 0]]]), [given])
    np.testing.assert_allclose(matches.xy[:, 0], LEVEL - 0.5, atol=2)


def test_the_weights_know_exactly_the_cues_of_the_sources_of_every_frame():
    queries = np.float32([[0, *LEVEL[0]]])
    track = track_of(np.tile(queries[:, 1:], (FRAMES, 1, 1)), visible=False)
    sources = [source.open_source(TrackInputs(filmed(LEVEL))) for source in step_tracker.EVERY_FRAME_SOURCES]
    found = sources[0](queries, [track])
    found += sources[1](queries, [track, *found])
    known = {name for name in load_network(WEIGHTS).names if name.startswith(("rigid: ", "moving: "))}
    assert {f"{of.kind}: {name}" for of in found for name in of.cues} == known


@pytest.mark.slow
def test_live_stays_on_its_own_part_of_a_conveyor():
    frames = [texture(SIZE, 1) // 2] * 30
    for offset in range(-48, 200, 48):
        frames = [with_ball(frame, 52 + offset + 2 * t, 90, radius=10) for t, frame in enumerate(frames)]
    found = everypoint.track(np.array(frames), [(0, 100, 90)], preset="live")
    assert found.visible.all()
    np.testing.assert_allclose(found.xy[:, 0, 0], 100 + 2 * np.arange(30), atol=3)
