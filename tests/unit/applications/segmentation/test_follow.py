"""Following an object, with a mock network whose key frames are exact."""

import numpy as np
import pytest

from everypoint.applications.segmentation.follow import Follower, reusable
from everypoint.applications.segmentation.instances import instances
from everypoint.applications.segmentation.prompts import Mark, objects_of
from everypoint.applications.segmentation.sam2 import Answer
from everypoint.applications.segmentation.segment import segment
from everypoint.applications.segmentation.views import logits_of
from everypoint.errors import InputError
from tests.unit.applications.segmentation.made import BALL, BODY, DOOR, ByColour, car, meta_of, overlap, scene

LEFTS = range(4, 44, 2)
FRAMES, PARTS = scene(LEFTS)


def click(t, right=4, inside=True, **more):
    return Mark("car", t, LEFTS[t] + right, 18, inside, **more)


def followed(marks, frames=FRAMES, sam=None, folder=None, **more):
    meta = meta_of(frames, **more)
    return segment(sam or ByColour(), frames, meta, objects_of(marks, {}, meta, len(frames)), folder)


def worst(found, true, name="car"):
    return min(overlap(found.mask(name, t), mask) for t, mask in enumerate(true))


@pytest.mark.slow
def test_a_click_gives_the_whole_thing_in_both_directions_from_few_crops():
    found = followed([click(7)], sam=(sam := ByColour()))
    assert worst(found, car(PARTS)) > 0.85  # the mask of the frame before has 0.78
    assert len(sam.encoded) < 14
    assert np.median(np.prod(sam.encoded, 1)) < FRAMES[0, ..., 0].size / 4


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("marks", "part"),
    [
        ([click(0, answer=2)], BODY),
        ([click(0), click(0, 13, False)], BODY),
        ([Mark("car", 0, 15, 10, True, 22, 26)], DOOR),
    ],
)
def test_another_answer_a_click_outside_and_a_box_choose_a_part(marks, part):
    assert worst(followed(marks, FRAMES[:2]), PARTS[:2] == part) == 1


@pytest.mark.slow
def test_key_frames_are_rare_while_nothing_changes():
    still, blinking = ByColour(), ByColour()
    followed([click(0)], scene([4] * 24)[0], still)
    followed([click(0)], scene([4, 4, 10, 10, 4, 4, 12, 12] * 3, hidden=range(2, 24, 4))[0], blinking)
    assert len(still.encoded) == 3 + 5  # three calls for the click, and the frames 2, 6, 14, 22 and 23
    assert len(blinking.encoded) >= 3 + 12


@pytest.mark.slow_repeats
@pytest.mark.parametrize("drop", [(0,), (0, 1, 2)])
def test_a_part_that_the_network_drops_is_kept(drop):
    (frames, parts), sam = scene([4] * 6), ByColour()
    sam.drop = drop
    assert worst(followed([click(0)], frames, sam), car(parts)) > 0.9


@pytest.mark.slow
def test_an_occluded_object_has_no_mask_and_is_found_again_elsewhere():
    frames, parts = scene(LEFTS, hidden=range(4, 13))
    found = followed([click(0)], frames)
    assert not any(found[t].any() for t in range(6, 11))
    assert min(overlap(found[t] > 0, car(parts[t])) for t in range(15, 20)) > 0.85


def test_nothing_crosses_a_cut():
    found = followed([click(4)], FRAMES[:9], cuts=[2, 7])
    assert [labels.any() for labels in found] == [False] * 2 + [True] * 5 + [False] * 2


@pytest.mark.slow
def test_a_second_box_holds_in_its_frame_and_reuses_what_is_far_from_it():
    meta, ways, sam = meta_of(FRAMES), {}, ByColour()
    before, after, fresh = ([b""] * len(FRAMES) for _ in range(3))
    both = [click(0), Mark("car", 18, 39, 10, True, 49, 26)]
    first, second = (objects_of(marks, {}, meta, 20)[0] for marks in (both[:1], both))
    list(Follower(ByColour(), FRAMES, meta, first, ways).fill(before))
    assert sorted(Follower(sam, FRAMES, meta, second, reusable(ways, [second], meta)).fill(after)) == list(range(20))
    list(Follower(again := ByColour(), FRAMES, meta, second).fill(fresh))
    assert after == fresh
    assert after[:10] == before[:10]
    assert len(sam.encoded) < len(again.encoded)
    assert overlap(followed(both)[18] > 0, PARTS[18] == BODY) == 1


@pytest.mark.slow
def test_the_next_prompt_takes_over_where_one_has_lost_the_object():
    frames = FRAMES[:12].copy()
    frames[3:] = np.where(car(PARTS[3:12])[..., None], np.uint8([0, 0, 100]) + frames[3:].min(-1, keepdims=True), 20)
    found = followed([click(0), Mark("car", 11, 24, 10, True, 44, 26)], frames)
    assert min(overlap(found[t] > 0, car(PARTS[t])) for t in range(3, 12)) > 0.8


@pytest.mark.slow
def test_an_object_added_later_leaves_the_others_alone(tmp_path):
    alone, ball = followed([click(0)], FRAMES[:5], folder=tmp_path), Mark("ball", 2, 12, 40)
    both = followed([click(0), ball], FRAMES[:5], sam := ByColour(), tmp_path)
    followed([ball], FRAMES[:5], only := ByColour())
    assert both.packed[1] == alone.packed[1]
    assert sam.encoded == only.encoded
    assert worst(both, PARTS[:5] == BALL, "ball") > 0.9


def test_a_click_that_finds_nothing_gets_a_sentence():
    with pytest.raises(InputError, match="nothing was found where the object 'car' is marked in frame 3; click"):
        followed([Mark("car", 3, 60, 44)])


@pytest.mark.parametrize("ground", [np.full((48, 64), 6), np.pad(np.full((44, 60), 0.5), 2)])
def test_a_click_does_not_select_the_whole_frame(ground):
    class Greedy(ByColour):
        def decode(self, image, points=None, prior=None):
            return [Answer(np.float32(ground), 1, True, None), *super().decode(image, points, prior)[:2]]

    assert worst(followed([Mark("car", 0, 12, 40)], FRAMES[:1], Greedy()), PARTS[:1] == BALL) == 1


def test_the_crop_of_a_clicked_object_changes_only_its_edge():
    class Doorless(ByColour):
        def decode(self, image, points=None, prior=None):
            return (
                super().decode(image, points) if prior is None else [Answer(logits_of(image[0] == BODY), 1, True, None)]
            )

    assert followed([click(0)], FRAMES[:1], Doorless())[0][13:23, 5:19].all()


def test_a_box_takes_the_answer_that_fills_it_although_a_part_is_rated_better():
    class Ambiguous(ByColour):
        def decode(self, image, points=None, prior=None):
            masks = image[0] == BODY, car(image[0]), image[0] >= 0
            return [
                Answer(logits_of(mask), rating, True, None) for mask, rating in zip(masks, (0.9, 0.7, 0.8), strict=True)
            ]

    assert worst(followed([Mark("car", 0, 4, 12, True, 20, 24)], FRAMES[:1], Ambiguous()), car(PARTS[:1])) == 1


@pytest.mark.slow
def test_one_of_two_things_under_one_number_comes_back_after_an_occlusion():
    frames, parts = scene(LEFTS, hidden=range(3, 14))
    meta = meta_of(frames)
    found = segment(ByColour(), frames, meta, objects_of([], {0: np.uint8(parts[0] > 0)}, meta, 20))
    assert min(overlap(found[t] > 0, parts[t] > 0) for t in (0, 2, 8, 18, 19)) > 0.85


def test_one_thing_behind_a_pole_is_not_split():
    image, mask = FRAMES[0].copy(), car(PARTS[0])
    image[:, 11:13], mask[:, 11:13] = 0, False
    assert len(instances(ByColour(), image, logits_of(mask))) == 1
    assert len(instances(ByColour(), image, logits_of(mask & False))) == 1


def test_a_click_whose_mask_fades_gets_the_whole_thing_and_keeps_it_after_another():
    class Nearsighted(ByColour):
        def decode(self, image, points=None, prior=None):
            found = super().decode(image, points, prior)
            if points[0, 2] == 1 and image[0].shape == PARTS[0].shape:
                for one in found:
                    one.logits[image[0] == DOOR] = one.logits[-1, -1] = -1  # the box must leave this speck out
            return found

    for marks in ([click(0)], [click(0), click(0, 6)]):
        assert worst(followed(marks, FRAMES[:1], Nearsighted()), car(PARTS[:1])) == 1
