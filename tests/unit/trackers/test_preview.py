"""Final tracks replace the draft window by window, whichever arrives first."""

import itertools

import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.points import Corrections
from everypoint.base.track_arrays import TracksWithError
from everypoint.config.presets import load_preset
from everypoint.config.trackers import WalkPreset
from everypoint.data.scenes import presets
from everypoint.data.scenes.render import render
from everypoint.trackers.preview import FIELDS, LiveTracks, Rank
from tests.unit.test_examples import CHEAP
from tests.unit.trackers.quick.short_steps import shorten_steps

GIVEN = Corrections(np.array([1, 1]), np.float32([[1, 50, 60], [5, np.nan, np.nan]]), np.array([True, False]))


def constant(frames: int, points: int, value: float) -> TracksWithError:
    return TracksWithError(np.full((frames, points, 2), value), *np.ones((3, frames, points), bool))


@pytest.mark.slow_repeats
@pytest.mark.parametrize("order", list(itertools.permutations(range(3))))
def test_the_best_rank_wins_in_any_order(order):
    writes = [
        (0, constant(6, 1, 1), Rank.DRAFT),
        (1, constant(4, 1, 2), Rank.BETTER),
        (2, constant(2, 1, 3), Rank.FINAL),
    ]
    live = LiveTracks((6, 2), GIVEN)
    for k in order:
        live.write(*writes[k], np.array([0]))
    assert live.rows.tracks[:, 0, 0].tolist() == live.rank[:, 0].tolist() == [1, 2, 3, 3, 2, 1]
    assert not live.final.any()  # the other point is unknown


def test_final_frames_go_through_what_was_given():
    live = LiveTracks((6, 2), GIVEN)
    live.write(0, constant(6, 2, 1), Rank.DRAFT)
    live.write(0, constant(3, 2, 3), Rank.FINAL)
    assert live.rows.tracks[:, 1, 0].tolist() == [3, 50, 3, 1, 1, 1]
    assert live.final.tolist() == [True] * 3 + [False] * 3
    live.write(0, constant(3, 2, 1), Rank.DRAFT)  # a late draft is no news
    live.write(3, constant(3, 2, 3), Rank.FINAL)
    assert live.changes == [range(6), range(3), range(3, 6)]
    assert (live.rows.tracks[5, 1, 0], live.rows.visible[5].tolist()) == (3, [True, False])


@pytest.mark.slow
def test_follow_begins_with_the_draft_and_ends_with_the_tracks(monkeypatch):
    shorten_steps(monkeypatch, 6, lag=2)
    monkeypatch.setattr(WalkPreset, "tracked_size", lambda _, size: size)
    monkeypatch.setattr("everypoint.config.variants.load_preset", lambda name, *_: load_preset(name, {"quick": CHEAP}))
    frames = render(presets.preset("two_planes", (64, 64), 12), samples=1)
    asked = [(0, 30, 20), (3, 40, 50)], None, GIVEN
    clip = everypoint.open_clip(frames)
    steps, draft, final = (
        list(clip.follow(*asked)),
        everypoint.open_clip(frames, "draft").track(*asked),
        clip.track(*asked),
    )
    for name in FIELDS:
        np.testing.assert_array_equal(getattr(steps[0], name), getattr(draft, name))
        np.testing.assert_array_equal(getattr(steps[-1], name), getattr(final, name))
    np.testing.assert_array_equal(steps[1].xy[6:], draft.xy[6:])  # beyond the first window
    assert (steps[0].final.any(), steps[-1].final.all()) == (False, True)
