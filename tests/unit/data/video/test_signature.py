"""A signature recognises copies of its frames, and no other frames."""

from dataclasses import replace

import numpy as np

from everypoint.config.sections import FramesOptions
from everypoint.data.video import signature
from everypoint.data.video.decoding.decode import read_array


def ball_on_a_still_wall(count):
    frames = np.random.default_rng(0).integers(40, 120, (1, 240, 320, 3), np.uint8).repeat(count, 0)
    for t, frame in enumerate(frames):
        frame[100:108, 3 * t : 3 * t + 8] = 220
    return frames


def described(frames, **options):
    return read_array(frames, FramesOptions(on_cut="ignore", **options), 25.0)[1]


def test_a_small_object_tells_ranges_apart_but_brightness_does_not():
    frames = ball_on_a_still_wall(30)
    meta = described(frames, start=4, max_frames=20)
    assert signature.compare(meta, (frames[4:24] * 0.9 + 16).astype(np.uint8)) == "same"
    assert {signature.compare(meta, frames[first : first + 20]) for first in (0, 3, 5, 10)} == {"other"}
    window = replace(meta, start=12, frames=8)
    assert (signature.compare(window, frames[12:20]), signature.compare(window, frames[4:12])) == ("same", "other")


def test_frames_that_stand_still_prove_nothing_and_show_nothing():
    frames = ball_on_a_still_wall(1).repeat(3, 0)
    meta = described(frames)
    assert signature.compare(meta, 255 - frames) == "still"
    assert {entry.split(":")[2].strip("0") for entry in meta.signature} == {""}
    assert signature.compare(replace(meta, signature=[]), frames) == "unknown"
