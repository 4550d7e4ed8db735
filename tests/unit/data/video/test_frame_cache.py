"""Frames of a video that does not fit into memory."""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.frame_cache import CHUNK, FrameCache, _close_all

META = VideoMeta("one", "", "", 25.0, 5000, 1, 1, 1, 1)


class Counted:
    """A video of one pixel with a single keyframe. It notes where it has to jump."""

    def __init__(self):
        self.jumps = []

    def frames(self, first):
        self.jumps.append(first)
        yield from (np.full((1, 1, 3), t % 251, np.uint8) for t in range(first, 5000))

    def key(self, t):
        return 0

    def stop(self):
        pass


@pytest.mark.slow
def test_reading_backwards_jumps_once_per_chunk():
    source, back = Counted(), range(4000, 2000, -1)
    with contextlib.closing(FrameCache(META, source, np.zeros((8 * CHUNK, 1, 1, 3), np.uint8))) as held:
        assert [held.get(t)[0, 0, 0] for t in back] == [t % 251 for t in back]
    assert len(source.jumps) < 2 * len(back) / CHUNK


def test_a_pause_holds_back_distant_frames_but_not_those_beside_the_look(monkeypatch):
    monkeypatch.setattr("everypoint.data.video.frame_cache.JUMP", 0)  # else a fast source is decoded through frame 1000
    source = Counted()
    source.key = lambda t: t
    with (
        contextlib.closing(FrameCache(META, source, np.zeros((8 * CHUNK, 1, 1, 3), np.uint8))) as held,
        ThreadPoolExecutor() as pool,
    ):
        held.pause(3600)
        far = pool.submit(held.get, 1000)
        held.look(3000)
        near, early = held.get(3001), held.has(1000) or held.has(3002)
        held.pause(0)
        assert (near[0, 0, 0], far.result()[0, 0, 0], early) == (3001 % 251, 1000 % 251, False)


@pytest.mark.parametrize("end", [FrameCache.close, lambda _: _close_all()], ids=["close", "exit"])
def test_no_thread_is_left_inside_a_decoder(end, monkeypatch):
    """Python aborts at exit if a daemon thread is inside OpenCV."""
    monkeypatch.setattr("everypoint.data.video.frame_cache._STARTED", {})  # other tests may share open videos
    source, inside, stopped = Counted(), threading.Event(), threading.Event()

    def frames(first):
        inside.set()
        stopped.wait()
        yield np.zeros((1, 1, 3), np.uint8)

    source.frames, source.stop = frames, stopped.set
    held = FrameCache(META, source, np.zeros((8 * CHUNK, 1, 1, 3), np.uint8))
    inside.wait()
    end(held)
    assert not held.decoding
