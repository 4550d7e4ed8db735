"""A few labels teach quick the appearance of their points, and its tracks propose the next frame to label."""

import functools

import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.points import Corrections
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.config.features import ResNet
from everypoint.config.tracking.appearance import AppearanceOptions
from everypoint.data.scenes.render import render
from everypoint.data.scenes.truth import ground_truth, sample_points
from everypoint.pipeline.jobs.device import prepare
from everypoint.trackers.appearance.examples import Examples, network_size
from everypoint.trackers.appearance.learner import Learner
from everypoint.trackers.next_label import frames_to_label
from tests.fakes.cuda import fake_cuda
from tests.shared import cached
from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.gpu_waits import limited_waits
from tests.unit.supervision.depth.videos import frames_and_meta
from tests.unit.trackers.worlds import scene

FRAMES, SIZE = 24, (96, 96)
CHEAP = {"flow": {"quality": "ultrafast"}, "semantic": None}


@functools.cache
def occlusions():
    """Frames with an occluder, and the true tracks and visibility of some points that are seen often enough."""
    made = scene("occluder", FRAMES, SIZE)
    xy, visible = ground_truth(made, sample_points(made, 40, 0, margin=3.0))
    often = visible.sum(0) >= FRAMES // 2
    return render(made), np.float32(xy[:, often]), visible[:, often]


def labels_of(xy, visible, count):
    """Queries and corrections: so many true positions of each point, spread over the frames that show it."""
    times = np.array([own[np.linspace(0, len(own) - 1, count).astype(int)] for own in map(np.flatnonzero, visible.T)])
    column = np.arange(len(times))[:, None].repeat(count, 1)
    places = np.float32(np.concatenate([times[..., None], xy[times, column]], -1))
    return places[:, 0], Corrections(column[:, 1:].ravel(), places[:, 1:].reshape(-1, 3), times[:, 1:].ravel() >= 0)


@pytest.mark.slow
def test_learning_meets_the_labels_and_calls_occluded_points_visible_no_more_often():
    cached("resnet18")
    frames, xy, visible = occlusions()
    queries, corrections = labels_of(xy, visible, 4)
    plain, learned = (
        everypoint.open_clip(frames, options=CHEAP | {"appearance": option}).track(queries, None, corrections)
        for option in (None, {"steps": 60})
    )
    assert not np.array_equal(learned.confidence, plain.confidence)
    np.testing.assert_array_equal(
        learned.xy[corrections.places[:, 0].astype(int), corrections.column], corrections.places[:, 1:]
    )
    assert (~visible).sum() > 50
    assert learned.visible[~visible].sum() <= plain.visible[~visible].sum()
    right = [(of.visible & (np.linalg.norm(of.xy - xy, axis=-1) < 2))[visible].mean() for of in (plain, learned)]
    assert right[1] > max(0.9, right[0] - 0.01)  # one point is noise


@pytest.mark.slow
def test_neither_the_order_of_points_nor_uncorrected_ones_matter_and_those_do_not_change(tmp_path):
    frames, xy, visible = occlusions()
    options = CHEAP | {"appearance": {"steps": 3}, "features": {"weights": random_resnet(tmp_path)[1]}}
    opened = functools.partial(everypoint.open_clip, frames[:8], options=options)
    seen = np.flatnonzero(visible[:8].all(0))[:3]
    queries, corrections = labels_of(xy[:8, seen], visible[:8, seen], 3)
    expected, free = opened().track(queries, None, corrections), np.float32([[2, 40, 30]])
    turned = corrections._replace(column=3 - corrections.column)
    *_, found = (clip := opened()).follow(np.vstack([free, queries[::-1]]), None, turned)
    for name in ("xy", "visible", "confidence", "error"):
        np.testing.assert_array_equal(getattr(found, name)[:, :0:-1], getattr(expected, name))
    np.testing.assert_array_equal(found.xy[:, :1], clip.track(free).xy)


@pytest.mark.slow
def test_a_label_occluded_teaches_that_the_point_is_absent():
    cached("resnet18")
    frames = np.full((5, 64, 64, 3), 90, np.uint8)
    frames[:, 20:44, 16:48], frames[:, 29:35, 29:35] = 160, (255, 0, 0)
    frames[3:, 29:35, 29:35] = 160  # the body stays, so its shape alone would still place the point
    places = np.float32([[0, 32, 32], [1, 32, 32], [2, 32, 32], [3, np.nan, np.nan]])
    learner = Learner(frames, frames_and_meta(5, (64, 64))[1], AppearanceOptions(steps=80), ResNet(), 0, "cpu")
    peaks = learner.peaks(Corrections(np.zeros(4, int), places, np.isfinite(places[:, 1])))[:, 0, 0]
    assert np.abs(peaks[:3, :2] - 32).max() < 2
    assert peaks[:3, 2].min() > 0 > peaks[4, 2]


@pytest.mark.slow
def test_a_gpu_gives_the_same_peaks_and_no_step_waits_for_it(tmp_path):
    frames, meta = frames_and_meta(4, (48, 64))
    backbone = ResNet(weights=random_resnet(tmp_path)[1], precision="float32")
    labels = Corrections(np.zeros(3, int), np.float32([[t, 30, 20] for t in range(3)]), np.ones(3, bool))
    expected = Learner(frames, meta, AppearanceOptions(steps=6), backbone, 0, "cpu").peaks(labels)
    with fake_cuda(), limited_waits("quick", 4):
        found = Learner(frames, meta, AppearanceOptions(steps=6), backbone, 0, prepare("auto")).peaks(labels)
    np.testing.assert_allclose(found[:, :, 0], expected[:, :, 0], atol=0.1)


@pytest.mark.parametrize(("spacing", "expected"), [(100, (224, 224)), (25, (400, 400)), (2, (576, 576))])
def test_small_animals_are_seen_at_a_higher_resolution(spacing, expected):
    places = np.float32([[0, spacing * n, 500] for n in range(8)])
    assert network_size((1000, 1000), Corrections(np.arange(8), places, np.ones(8, bool))) == expected


def test_a_point_with_one_label_is_learned_beside_hundreds_of_labelled_frames():
    frames = np.random.default_rng(0).integers(0, 255, (1, 32, 32, 3), np.uint8).repeat(400, 0)
    places = np.array([*((t, 16, 16) for t in range(400)), (1, 8, 8)], np.float32)
    examples = Examples.of(frames, Corrections(np.repeat([0, 1], [400, 1]), places, np.ones(401, bool)))
    assert set(examples.labels[:, 1]) == {0, 1}
    assert len(examples.frames) < 300


def test_the_proposed_frames_lie_where_most_visible_points_are_uncertain():
    confidence, visible = np.ones((200, 5), np.float32), np.ones((200, 5), bool)
    confidence[20:41, :3] = confidence[120:151, 3] = confidence[90, :] = confidence[170:, :] = 0.3
    visible[170:] = False
    tracks = Tracks(np.zeros((200, 5, 2)), visible, confidence, np.zeros((5, 3)), np.arange(5).astype(str), (9, 9), 25)
    first, second, third = frames_to_label(tracks, 3)
    assert (first, second) == (30, 90)
    assert 130 <= third <= 140  # the middle of its range, a little away from the second
    confidence[:] = 0.7
    assert frames_to_label(tracks, 3) == []
