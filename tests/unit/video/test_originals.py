"""Frames that are read again at their own size are those that reading without shrinking gives."""

from __future__ import annotations

import subprocess

import numpy as np
import pytest

from everypoint.config.sections import FramesOptions
from everypoint.video.decode import read_frames
from everypoint.video.discover import discover
from everypoint.video.originals import originals_of
from everypoint.video.process import ffmpeg_path


@pytest.mark.parametrize("name", ["clip.mp4", "clip.mpg", "%02d.png"])
def test_any_frames_in_use_are_read_again(tmp_path, name):
    command = ["-v", "error", "-f", "lavfi", "-i", "testsrc=s=96x64:d=1.6", "-g", "6"]
    subprocess.run([ffmpeg_path(), *command, tmp_path / name], check=True)
    (entry,) = discover(tmp_path)
    whole, unshrunk = read_frames(entry, FramesOptions())
    assert originals_of(entry, unshrunk) is None
    _, meta = read_frames(entry, FramesOptions(start=3, stride=2, max_side=48))
    for read in (originals_of(entry, meta), originals_of(whole, meta)):
        for numbers in ([1, 2, 4, 15, 18], [0]):
            np.testing.assert_array_equal([frame.copy() for frame in read(numbers)], whole[3::2][numbers])
