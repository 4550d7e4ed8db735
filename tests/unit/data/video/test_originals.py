"""Frames that are read again at their own size have the luma of those that reading without shrinking gives."""

from __future__ import annotations

import subprocess
import threading

import numpy as np
import pytest
from imageio_ffmpeg import get_ffmpeg_exe

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.originals import originals_of, started
from everypoint.data.video.sources.discover import discover
from everypoint.errors import InputError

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


def counting(log, fails=False):
    """Originals whose frame t is [t]. They note what they are asked for, and when they end."""

    def originals(numbers):
        log.append((list(numbers), threading.current_thread() is threading.main_thread()))
        try:
            if fails:
                raise InputError("it is gone")
            yield from (np.array([t]) for t in numbers)
        finally:
            log.append("ended")

    return originals


def test_a_started_reading_serves_the_first_call_and_ends_with_the_block():
    log = []
    with started(counting(log), 6) as read:
        assert np.ravel(list(read([1, 3]))).tolist() == [1, 3]
        assert np.ravel(list(read([0, 5]))).tolist() == [0, 5]
    assert log == [(list(range(6)), False), ([0, 5], True), "ended", "ended"]


def test_errors_of_a_started_reading_reach_its_reader_alone():
    with started(counting([], fails=True), 6):
        pass
    with started(counting([], fails=True), 6) as read, pytest.raises(InputError, match="it is gone"):
        list(read([2]))
