"""A box or a mask in every frame, and objects that end."""

import json

import numpy as np
import pytest

from everypoint.applications.segmentation.prompts import objects_of
from everypoint.applications.segmentation.segment import segment
from everypoint.applications.segmentation.stored import file_of
from everypoint.config.applications.segmentation import Segmentation
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.shapes import rle_of
from tests.unit.applications.segmentation.made import BALL, ByColour, car, meta_of, overlap, scene

FRAMES, PARTS = scene(range(4, 20))
META = meta_of(FRAMES)
BOXES = [Mark("a", t, 4 + t, 12, x2=20 + t, y2=24) for t in range(16)]


def followed(marks):
    sam = ByColour()
    return np.array(list(segment(sam, FRAMES, META, objects_of(marks, {}, META, 16)))) > 0, len(sam.encoded)


@pytest.mark.slow
def test_a_box_in_every_frame_encodes_no_more_frames_than_one():
    masks, encoded = followed(BOXES)
    assert encoded == followed(BOXES[:1])[1]
    assert overlap(masks, car(PARTS)) > 0.95


def test_boxes_correct_a_mask_that_is_elsewhere():
    masks, _ = followed(BOXES[:10] + [Mark("a", t, 8, 36, x2=16, y2=44) for t in range(10, 16)])
    assert overlap(masks[-1], PARTS[-1] == BALL) == 1


def test_each_shot_starts_from_a_box_of_the_whole_object_and_clicks_stay():
    marks = [BOXES[0]._replace(x2=6), *BOXES[1:], Mark("a", 4, 9, 15), Mark("a", 0, ends=True)]
    (found,) = objects_of(marks, {}, meta_of(FRAMES, cuts=(9,)), 16)
    assert [(t, len(prompt.points)) for t, prompt in found.prompts.items()] == [(1, 2), (9, 2), (4, 1)]
    assert found.spans(META) == [range(16)]


def test_a_mask_in_every_frame_is_kept_without_the_network():
    masks, encoded = followed([box._replace(segmentation=json.dumps(rle_of(car(PARTS[box.t])))) for box in BOXES])
    assert (masks == car(PARTS)).all()
    assert not encoded


def test_an_object_has_no_mask_from_its_end_to_its_next_mark():
    masks, _ = followed([BOXES[1], Mark("a", 3, ends=True), BOXES[14]])
    assert np.flatnonzero(masks.any((1, 2))).tolist() == [0, 1, 2, 14, 15]


def test_stored_masks_depend_on_guides_and_ends():
    cases = BOXES[:1], BOXES, BOXES[:-1], [BOXES[0], Mark("a", 3, ends=True)]
    assert len({file_of(*objects_of(marks, {}, META, 16), META, Segmentation()) for marks in cases}) == 4
