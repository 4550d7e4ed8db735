"""The training videos of the selection, and its training."""

import ctypes.util
import json

import cv2
import numpy as np
import pytest
import torch

needs_opengl = pytest.mark.skipif(not ctypes.util.find_library("OSMesa"), reason="MuJoCo needs libOSMesa to render")


@needs_opengl
@pytest.mark.slow
@pytest.mark.parametrize(("kind", "seed"), [("table", 16), ("field", 17)])
def test_simulated_tracks_keep_their_colours_while_they_are_visible(script, monkeypatch, kind, seed):
    """The images come from OpenGL and the truth from rays, so each checks the other."""
    video = script("training.simulation.video")
    monkeypatch.setattr(video, "spoiled", lambda images, _: images.astype(np.uint8))
    frames, xy, visible = video.simulate(kind, seed)

    def changes(points):
        colours = [
            cv2.remap(np.float32(of), at[None] - 0.5, None, cv2.INTER_LINEAR)[0] for of, at in zip(frames, points)
        ]
        return np.abs(np.diff(colours, axis=0)).max(-1)

    moves = np.abs(np.diff(xy, axis=0)).max(-1) > 2
    shown, covered = moves & visible[1:] & visible[:-1], visible[1:] != visible[:-1]
    assert np.mean(changes(xy)[shown] < 12) > 0.8  # the others lie on an edge, or enter a shadow
    assert np.mean(changes(xy)[shown]) < 0.5 * np.mean(changes(np.roll(xy, 1, 0))[shown])
    assert np.median(changes(xy)[covered]) > 12
    np.testing.assert_array_equal(video.simulate(kind, seed).xy, xy)


@pytest.mark.slow
def test_training_learns_the_cue_that_marks_the_right_candidate(script):
    training, random, shape = script("training.selection_training"), np.random.default_rng(0), (6, 40)
    right = np.arange(2)[:, None, None] == random.integers(2, size=shape[1]) + np.zeros(shape)
    visible = random.random(shape) < 0.7
    cues = np.stack(np.broadcast_arrays(right, visible, random.normal(size=shape)), -1).astype(np.float16)
    xy, own = np.float32(np.where(right[..., None], [0, 0], [20, 0])), np.zeros(shape[1], int)
    kinds, names, truth = np.array(["track", "rest"]), np.array(["a", "b", "c"]), np.zeros((*shape, 2), np.float32)
    example = training.Example(kinds, names, cues, xy, own, truth, visible, np.arange(6), np.array([256, 256]), False)
    network = training.train([example], [1], 40)
    ratings = network(torch.from_numpy(cues).float(), torch.from_numpy(xy), torch.from_numpy(own))
    assert np.mean((ratings.within.mean(-1).argmax(0).numpy() == right.argmax(0))[1:]) > 0.95
    assert np.mean(((ratings.visible.numpy() > 0) == visible)[1:]) > 0.95
    assert training.train([example], [1], 10).names == names.tolist()  # as short as in a trial of the workflow


@pytest.mark.slow
def test_the_examples_of_quick_have_the_tracker_s_candidates_and_can_be_learned(script, monkeypatch, tmp_path):
    from tests.unit.trackers.flight.test_following import HIT, filmed
    from tests.unit.trackers.quick.resting import leave_points_at_rest

    training, xy = script("training.examples"), np.stack([HIT, 0 * HIT + (20, 150)], 1)
    case = training.Case(filmed(HIT), np.insert(xy[0], 0, 0, axis=1), xy, np.ones(xy.shape[:2], bool))
    monkeypatch.setattr(training.videos, "case_of", lambda _: case)
    leave_points_at_rest(monkeypatch)
    job = training.Job(tmp_path / "examples.json", "training.examples", share=0.01)
    job.work.mkdir(parents=True)
    training.store_examples(job, "balls.0")
    job.target.write_text(json.dumps({"examples": training.example_files.listing(job, training.USES)}))
    files = training.example_files.listed(job.target)
    disputed, on_keys = (one.load() for one in files)
    assert on_keys.kinds[-1] == "trained"
    assert on_keys.cues.shape[1:3] == on_keys.xy.shape[1:3] == on_keys.visible.shape
    assert disputed.kinds[-1] == "moving"
    assert disputed.cues.shape[:3] == disputed.xy.shape[:3] == (len(disputed.kinds), len(HIT), 1)  # only the ball
    assert np.median(np.abs(disputed.xy[-1] - disputed.truth)) < 1
    assert "moving: strength" in script("training.train_selection").member(files, 2, 0).names


def example_of_ones(training, kinds, names):
    """Three frames of two points, whose cues count from 1."""
    cues = np.ones((len(kinds), 3, 2, len(names)), np.float16).cumsum(-1)
    xy, visible = np.zeros((len(kinds), 3, 2, 2), np.float32), np.ones((3, 2), bool)
    own, times, size = np.zeros(2, int), np.arange(3), np.array([256, 256])
    return training.Example(np.array(kinds), np.array(names), cues, xy, own, xy[0], visible, times, size, False)


def test_a_video_without_some_cues_has_zeros_in_their_columns(script):
    training = script("training.selection_training")
    batch = training.drawn(example_of_ones(training, ["track"], ["a", "c"]), list("abcd"), np.random.default_rng(0))
    assert (batch.cues == [1, 0, 2, 0]).all()


def test_the_training_also_sees_few_candidates_without_flows(script):
    training, random = script("training.selection_training"), np.random.default_rng(0)
    few = ["track", "template", "neighbours", "rest"]
    example = example_of_ones(training, [*few, "chained", "camera", "outline"], ["has flows", "time"])
    batches = [training.augmented(example, random) for _ in range(1000)]
    small = [batch.cues for batch in batches if batch.kinds.tolist() == few]
    assert 30 < len(small) < 90
    assert (np.array(small) == [0, 2]).all()


def test_every_beginning_of_the_videos_has_the_same_mix(script, tmp_path):
    files = script("training.example_files")
    names = files.names_of(files.Job(tmp_path, ""), {"a": files.Use(2, 1, 1), "b": files.Use(4, 1, 1)}, first_seed=10)
    assert names == ["b.10", "a.10", "b.11", "b.12", "a.11", "b.13"]


def test_a_mount_rests_in_the_image_and_occludes_the_points_that_it_covers(script):
    augment, random = script("training.live.augment"), np.random.default_rng(0)
    xy = random.integers((60, 40), size=(3, 50, 2)) + 0.5
    black = augment.Video(np.zeros((3, 40, 60, 3), np.uint8), xy, np.ones((3, 50), bool))
    video = augment.with_mount(black, 10, random)
    x, y = video.xy.astype(int).transpose(2, 0, 1)
    is_on_mount = video.frames[np.arange(3)[:, None], y, x].any(-1)
    assert is_on_mount[:, :50].any()
    np.testing.assert_array_equal(video.visible[:, :50], ~is_on_mount[:, :50])
    assert (is_on_mount & video.visible)[:, 50:].all()


def test_every_kind_of_video_exists_and_is_drawn(script):
    for uses in (script("training.examples").USES, script("training.train_models").USES):
        assert uses.keys() <= script("training.videos").KINDS.keys()
        assert all(use.key_draws and use.held_out < use.videos for use in uses.values())
