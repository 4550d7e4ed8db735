"""The temporal filter, on exact masks of a moving car to which faults are added."""

import pytest

from everypoint.applications.segmentation.steady import steadied
from everypoint.applications.segmentation.views import logits_of
from tests.unit.applications.segmentation.made import BODY, ByColour, car, overlap, scene
from tests.unit.applications.segmentation.test_follow import click, followed

FRAMES, PARTS = scene(range(4, 18, 2))
TRUE = car(PARTS)


def filtered(masks, times=range(7)):
    first, *rest = (logits_of(masks[t]) for t in times)
    return dict(zip(times[1:], (mask > 0 for mask in steadied(FRAMES, times, first, rest)), strict=True))


def test_exact_masks_stay_in_both_directions_of_time():
    for times in (range(7), range(6, -1, -1), range(2)):
        assert min(overlap(mask, TRUE[t]) for t, mask in filtered(TRUE, times).items()) > 0.95
    assert not filtered(TRUE, range(1))


def test_a_part_that_lasts_one_frame_goes_and_one_that_lasts_stays():
    ball = (PARTS > 0) & ~TRUE
    masks = TRUE.copy()
    masks[2] |= ball[2]
    masks[5:] |= ball[5:]
    assert [t for t, mask in filtered(masks).items() if mask[ball[t]].mean() > 0.1] == [5, 6]


def test_a_part_that_is_missing_in_one_frame_is_filled_along_the_flow():
    masks = TRUE.copy()
    masks[3] = PARTS[3] == BODY
    assert overlap(filtered(masks)[3], TRUE[3]) > 0.9  # 0.63 without the filter


def test_an_absent_object_stays_absent():
    assert not any(mask.any() for mask in filtered(TRUE & False).values())


@pytest.mark.slow
def test_followed_masks_lose_the_pinholes_of_the_network():
    class Holed(ByColour):
        def decode(self, image, points=None, prior=None):
            answers = super().decode(image, points, prior)
            for answer in answers if points is None else ():
                answer.logits[::5, ::5] = -6
            return answers

    found = followed([click(0)], FRAMES, Holed())
    assert ((found[0] > 0) == TRUE[0]).all()
    assert all(found[t][14:22, 6 + 2 * t : 18 + 2 * t].all() for t in range(1, 7))
