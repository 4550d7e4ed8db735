"""Frames that are read again at their own size have the luma of those that reading without shrinking gives."""

import subprocess

import numpy as np
import pytest
from imageio_ffmpeg import get_ffmpeg_exe

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.originals import originals_of
from everypoint.data.video.sources.discover import discover

LUMA = np.array([0.299, 0.587, 0.114])


@pytest.mark.slow
@pytest.mark.parametrize("name", ["clip.mp4", "clip.mpg", "%02d.png"])
def test_any_frames_in_use_are_read_again(tmp_path, name):
    command = ["-v", "error", "-f", "lavfi", "-i", "testsrc=s=96x64:d=1.6,scroll=h=0.02", "-g", "6"]
    subprocess.run([get_ffmpeg_exe(), *command, tmp_path / name], check=True)
    (entry,) = discover(tmp_path)
    whole, unshrunk = read_frames(entry, FramesOptions())
    assert originals_of(entry, unshrunk) is None
    _, meta = read_frames(entry, FramesOptions(start=3, stride=2, max_side=48))
    for read, exact in ((originals_of(entry, meta), name.endswith("png")), (originals_of(whole, meta), True)):
        for numbers in ([1, 2, 4, 15, 18], [0], [0, 1, 2]):
            frames = np.array([frame.copy() for frame in read(numbers)])
            apart = np.abs((frames[:, None] @ LUMA) - whole @ LUMA).mean((2, 3))  # from each frame of the file
            assert apart.argmin(1).tolist() == [3 + 2 * t for t in numbers]
            assert apart.min(1).max() < 2
            if exact:  # only ffmpeg converts colours roughly
                np.testing.assert_array_equal(frames, whole[3::2][numbers])
