"""The selection with the weights of the package, on videos whose truth is known."""

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.trackers.alignment.appearance import FeatureVolume
from everypoint.trackers.alignment.templates import align_templates
from everypoint.trackers.quick import rating
from everypoint.trackers.quick.proposal import Sources
from everypoint.trackers.quick.selection import Selection
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.selection import network
from everypoint.trackers.selection.candidates import at_rest, by_neighbours, by_templates, tracked, with_camera
from everypoint.trackers.selection.cues import Cues
from everypoint.trackers.track_inputs import TrackInputs
from tests.unit.trackers.selection.test_candidates import FlowsWithAThing
from tests.unit.trackers.selection.test_outline import by_outline

FRAMES, SIDE = 16, 256
STILL = np.tile(np.eye(3), (FRAMES, 1, 1))
ARM_PX = 40 + 11 * np.arange(FRAMES)  # the middle column of an arm that is 40 px wide
ON_TABLE, ON_ARM = np.float32([(0, 110, 100), (0, 130, 150)]), np.float32([(0, 40, 100), (0, 35, 150)])


def arm_over_a_table(noise=2.0):
    """A textured arm passes over a plain table, in front of a textured wall."""
    random = np.random.default_rng(0)
    wall, arm = (cv2.resize(random.uniform(0, 255, (32, 32, 3)), (SIDE, SIDE)) for _ in range(2))
    wall[50:] = 120
    frames = np.tile(wall, (FRAMES, 1, 1, 1))
    for frame, x in zip(frames, ARM_PX):
        frame[60:200, x - 20 : x + 20] = arm[60:200, :40]
    return (frames + random.normal(0, noise, frames.shape)).clip(0, 255).astype(np.uint8)


def selected(xy, queries, exact=False):
    """The selection, if a tracker calls positions [T, N, 2] visible."""
    always, frames = np.ones(xy.shape[:2], bool), AllFrames.of(TrackInputs(arm_over_a_table()))
    track = tracked("track", xy, always).with_cues({"exact": always & exact})
    given = [track, at_rest(queries, FRAMES), with_camera(queries, STILL)]
    return Selection(frames, Cues(frames.inputs.frames)).select(Sources(frames).propose(queries, given))


def dragged():
    """The points on the table, which the arm pushes ahead of it."""
    xy = np.tile(ON_TABLE[:, 1:], (FRAMES, 1, 1))
    xy[..., 0] = np.maximum(xy[..., 0], ARM_PX[:, None] + 26)
    return xy


def carried():
    return ON_ARM[:, 1:] + np.float32((ARM_PX - ARM_PX[0])[:, None, None] * [1, 0])


@pytest.mark.slow
def test_points_that_an_arm_has_dragged_stay_on_the_table_and_are_occluded_under_it():
    found, apart = selected(dragged(), ON_TABLE), np.abs(ARM_PX[:, None] - ON_TABLE[:, 1])
    assert np.abs(found.tracks - ON_TABLE[:, 1:])[apart > 24].max() < 1
    assert found.visible[apart > 24].all()
    assert found.visible[apart < 16].mean() < 0.25  # the dragged track also shows the table's colour


@pytest.mark.slow
def test_points_on_the_arm_are_not_left_behind():
    found = selected(carried(), ON_ARM)
    assert np.abs(found.tracks - carried()).max() < 1
    assert found.visible.all()


@pytest.mark.slow
def test_a_measured_vibration_is_not_mistaken_for_rest():
    queries = np.float32([(0, 200, 25)])
    xy = queries[:, 1:] + np.float32(0.4 * np.sin(2.0 * np.arange(FRAMES)))[:, None, None]
    np.testing.assert_array_equal(selected(xy, queries, exact=True).tracks, xy)
    assert np.std(selected(xy, queries).tracks, axis=0).max() < 0.8 * np.std(xy, axis=0).max()  # these frames rest


@pytest.mark.slow
def test_batches_of_points_change_nothing(monkeypatch):
    xy, queries = np.hstack([dragged(), carried()]), np.vstack([ON_TABLE, ON_ARM])
    together = selected(xy, queries)
    monkeypatch.setattr(rating, "POSITIONS_AT_ONCE", 1)
    for found, expected in zip(selected(xy, queries), together):
        np.testing.assert_allclose(found, expected, atol=1e-3)


@pytest.mark.slow
def test_the_weights_know_exactly_the_cues_that_the_code_computes():
    """A cue that is renamed without a new training would silently count as missing."""
    frames, xy = arm_over_a_table(), carried()
    visible, features = np.ones(xy.shape[:2], bool), FeatureVolume(np.ones((FRAMES, 4, 4, 2), np.float16), (SIDE, SIDE))
    proposed = [tracked(kind, xy, visible) for kind in ("track", "trained")]
    proposed.append(by_templates(align_templates(frames, ON_ARM, xy)))
    flows = FlowsWithAThing()
    flows.sample = lambda _, __, points: np.zeros_like(points)
    proposed += [by_neighbours(xy, None, xy), at_rest(ON_ARM, FRAMES), with_camera(ON_ARM, STILL)]
    cues = Cues(frames, features, flows).of([*proposed, by_outline(frames, flows, ON_ARM)], ON_ARM)
    of_others = ("support ", "rigid", "moving", "fine pass", "coarse pass")  # tested apart
    own = {"track: exact", "track: held", "track: confidence", "track: of a model", "neighbours: visible share"}
    assert cues.keys() | own == {name for name in network.in_use().names if not name.startswith(of_others)}


@pytest.mark.slow
@pytest.mark.parametrize("noise", [0.0, 5.0])
def test_quick_leaves_a_plain_table_at_rest(noise):
    grid = np.array([(0, x, y) for x in range(90, 200, 20) for y in range(70, 200, 20)])
    found = everypoint.track(arm_over_a_table(noise), grid, options={"semantic": None})
    free = np.abs(ARM_PX[:, None] - grid[:, 1]) > 24
    assert np.mean((found.visible & (np.abs(found.xy - grid[:, 1:]).max(-1) < 1))[free]) > 0.9
