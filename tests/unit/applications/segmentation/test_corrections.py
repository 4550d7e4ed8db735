"""Clicks that correct followed masks, with the mock network."""

import numpy as np
import pytest

from everypoint.applications.segmentation.corrections import corrected
from everypoint.applications.segmentation.follow import Follower
from everypoint.applications.segmentation.history import Click
from everypoint.applications.segmentation.prompts import Mark, objects_of
from everypoint.applications.segmentation.sam2 import Answer
from everypoint.applications.segmentation.segment import each_mask
from everypoint.applications.segmentation.spread import Change
from everypoint.applications.segmentation.views import logits_of
from tests.unit.applications.segmentation.made import BALL, BODY, DOOR, ByColour, car, meta_of, overlap
from tests.unit.applications.segmentation.test_follow import FRAMES, PARTS, click, followed

SHORT, TRUE = FRAMES[:9], PARTS[:9]
META = meta_of(SHORT)
ON_BODY = click(0, answer=2)


def door(t, inside=True):
    return click(t, 13, inside)


def has_door(found):
    return [t for t, parts in enumerate(TRUE) if (found[t] > 0)[parts == DOOR].mean() > 0.5]


class Stubborn(ByColour):
    """Answers every prompt with the same parts."""

    def __init__(self, *parts):
        super().__init__()
        self.parts = parts

    def decode(self, image, points=None, prior=None):
        return [Answer(logits_of(np.isin(image[0], self.parts)), 0.5, True, None)]


@pytest.mark.parametrize(
    ("before", "answer", "after"), [([BODY], [DOOR, BALL], [BODY, DOOR]), ([BODY, DOOR, BALL], [BODY], [BODY, BALL])]
)
def test_a_click_changes_its_own_part_whatever_else_the_network_changes(before, answer, after):
    on_door = Click(17 / 64, 18 / 48, DOOR in after)
    found = corrected(Stubborn(*answer), FRAMES[0], logits_of(np.isin(PARTS[0], before)), [on_door])
    assert ((found > 0) == np.isin(PARTS[0], after)).all()


def test_a_click_that_the_network_ignores_still_holds():
    on_door, before = Click(17 / 64, 18 / 48, True), logits_of(PARTS[0] == BODY)
    found = corrected(Stubborn(BODY), FRAMES[0], before, [on_door])
    assert on_door.holds(found)
    assert (found != before).sum() < 25


def worst_after_the_first(found, true):
    return min(overlap(found[t] > 0, true[t]) for t in range(1, len(true)))


@pytest.mark.slow
def test_a_part_is_added_and_removed_in_all_frames_without_marks():
    assert worst_after_the_first(followed([ON_BODY, door(5)], SHORT), car(TRUE)) > 0.85
    assert worst_after_the_first(followed([click(0), door(5, False)], SHORT), TRUE == BODY) > 0.85


@pytest.mark.slow
@pytest.mark.parametrize(
    ("mark", "kept"), [(click(3), [0, 3]), (door(3), [0, 3]), (Mark("car", 3, 9, 10, True, 19, 26), [0, 1, 2, 3, 4])]
)
def test_frames_with_marks_keep_their_masks_when_a_distant_thing_is_added(mark, kept):
    """The ball lies far outside the box, which so contradicts it."""
    before = followed([ON_BODY, mark], SHORT)
    after = followed([ON_BODY, mark, Mark("car", 6, 12, 40)], SHORT)
    assert [t for t in range(9) if after.packed[1][t] == before.packed[1][t]] == kept
    assert [t for t in range(9) if not after[t][40, 12]] == kept


@pytest.mark.slow
def test_the_larger_part_can_be_removed():
    assert worst_after_the_first(followed([door(0), click(5, 4, False)], SHORT), TRUE == DOOR) > 0.8


def test_a_change_stops_halfway_to_a_mark_that_contradicts_it():
    assert has_door(followed([click(0), door(0, False), door(7)], SHORT)) == [4, 5, 6, 7, 8]


@pytest.mark.slow
def test_a_change_stops_where_the_object_ends():
    assert has_door(followed([ON_BODY, Mark("car", 6, ends=True), door(3)], SHORT)) == [1, 2, 3, 4, 5]


def test_a_change_leaves_other_differences_alone_and_fades():
    body, whole, everything = map(logits_of, (PARTS == BODY, car(PARTS), PARTS > 0))
    change = Change(body[0], whole[0], adds=True)
    assert (change.applied(body[1], everything[1]) == whole[1]).all()
    for t in (2, 3):
        assert change.lasts
        assert (change.applied(whole[t], everything[t]) == whole[t]).all()
    assert not change.lasts


@pytest.mark.slow
@pytest.mark.parametrize("last", [door(5, False), Mark("car", 0, 12, 40), Mark("car", 5, 12, 34, True, 18, 46)])
def test_the_preview_a_resumed_run_and_a_fresh_one_agree(last, tmp_path):
    marks = [ON_BODY, door(5), last]
    shown = followed(marks[:2], SHORT, folder=tmp_path).packed[1][last.t]
    preview = Follower(ByColour(), SHORT, META, objects_of(marks, {}, META, 9)[0]).preview(last.t, shown)
    resumed = followed(marks, SHORT, folder=tmp_path).packed[1]
    assert resumed == followed(marks, SHORT).packed[1]
    assert resumed[last.t] == preview != shown


def test_clicks_that_agree_with_stored_masks_cost_nothing(tmp_path):
    before = followed([click(0)], SHORT, folder=tmp_path)
    after = followed([click(t) for t in range(9)], SHORT, sam := ByColour(), tmp_path)
    assert after.packed == before.packed
    assert not sam.encoded


@pytest.mark.slow
def test_progress_rises_through_the_corrections():
    (marked,), shares = objects_of([ON_BODY, door(5)], {}, META, 9), []
    list(each_mask(ByColour(), SHORT, META, marked, progress=shares.append))
    assert shares == sorted(shares)
    assert shares[-2] < shares[-1] == 1
