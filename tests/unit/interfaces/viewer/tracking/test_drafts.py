"""Drafts of points with corrections, and of videos whose frames come late."""

import threading
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest

from everypoint.data.points.queries_csv import Place
from everypoint.interfaces.viewer.tracking.board import Board, key_of
from everypoint.interfaces.viewer.tracking.drafts import Drafts, blended
from everypoint.trackers.draft import Arrived

FRAMES = 12


class Still:
    """Every point stays where it is."""

    def outward(self, queries, direction):
        start, count = int(queries[0, 0]), len(queries)
        for t in range(start + direction, FRAMES if direction == 1 else -1, direction):
            yield Arrived(t, queries[:, 1:], np.ones(count, bool), *np.ones((2, count), np.float32))


def drafted(point):
    board = Board(FRAMES)
    drafts = Drafts(Still(), board, (48, 64), (48, 64))
    drafts.ask([point])
    while not drafts.resting:
        pass
    return drafts, board.found(key_of(point))


@pytest.mark.parametrize(("x", "between"), [(13, [10.5, 11, 11.5, 12, 12.5]), (30, [10, 10, 10, 30, 30])])
def test_paths_that_agree_are_averaged_and_otherwise_the_nearer_counts(x, between):
    drafts, found = drafted([Place(2, 10, 10), Place(8, x, 10)])
    drafts.close()
    np.testing.assert_allclose(found.rows.tracks[2:9, 0, 0], [10, *between, x], atol=1e-4)


def test_asking_again_writes_nothing():
    """Else a page that waits for news of a corrected point would be answered at once, again and again."""
    point = [Place(2, 10, 10), Place(8, 16, 10)]
    drafts, found = drafted(point)
    changes = len(found.changes)
    drafts.ask([point])
    assert len(found.changes) == changes
    drafts.close()


def test_no_thread_writes_while_paths_are_joined(monkeypatch):
    """Else the old path that was read before replaces that of a new correction."""
    board, free = Board(FRAMES), []

    def is_free():
        if taken := board.changed.acquire(blocking=False):
            board.changed.release()
        return taken

    def watched(*arguments):
        with ThreadPoolExecutor(1) as other:
            free.append(other.submit(is_free).result())
        return blended(*arguments)

    monkeypatch.setattr("everypoint.interfaces.viewer.tracking.drafts.blended", watched)
    drafts = Drafts(Still(), board, (48, 64), (48, 64))
    drafts.ask([[Place(2, 10, 10), Place(8, 30, 10)]])
    while not drafts.resting:
        pass
    drafts.close()
    assert set(free) == {False}


class Jumping(Still):
    """A tracker and its frames, of which those before frame 5 come only when ffmpeg has ``landed``."""

    def __init__(self):
        self.landed, self.looks = threading.Event(), []
        self.look, self.pause = self.looks.append, lambda seconds: None

    def __len__(self):
        return FRAMES

    def __getitem__(self, t):
        return self.has(t) or self.landed.wait()

    def has(self, t):
        return t >= 5 or self.landed.is_set()

    def outward(self, queries, direction):
        return (step for step in super().outward(queries, direction) if self[step.t])


def test_points_go_on_where_frames_are_while_others_are_decoded():
    board, video, point = Board(FRAMES), Jumping(), [Place(6, 10, 10)]
    drafts = Drafts(video, board, (48, 64), (48, 64), video)
    drafts.look(6)
    drafts.ask([point])
    with board.changed:
        rank = board.found(key_of(point)).rank
        assert board.changed.wait_for(rank[5:].all, 60)
        assert not rank[:5].any()
        video.landed.set()
        assert board.changed.wait_for(rank.all, 60)
    assert video.looks == [6]
    drafts.close()
