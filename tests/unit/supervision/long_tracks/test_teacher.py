"""A teacher's tracks decide which chained ones stay."""

from dataclasses import replace

import numpy as np

from everypoint.supervision.long_tracks.teacher import with_teacher
from tests.unit.supervision.long_tracks.made import FRAMES, exact_tracks, random_queries, truth

QUERIES = random_queries(1500, seed=1)
TEACHER = exact_tracks(count=600)


def chained():
    """Exact tracks, of which every third slides away, with the layer of each."""
    xy, visible, layer = truth(QUERIES)
    slides = np.arange(len(xy)) % 3 == 0
    xy[slides, :, 0] += 8 * (np.arange(FRAMES) - QUERIES[slides, :1]) * np.where(layer[slides, None], -1, 1)
    return replace(TEACHER, xy=xy, visible=visible, first=np.zeros(len(xy), np.int64)), slides


def stayed(tracks, teacher):
    found = with_teacher(tracks, teacher, threads=2)
    own = len(found.xy) - len(teacher.xy)
    assert np.array_equal(found.xy[own:], teacher.xy)
    return np.isin(tracks.xy[:, 0, 0], found.xy[:own, 0, 0])


def test_tracks_that_slide_away_are_dropped_and_the_others_stay():
    tracks, slides = chained()
    stays = stayed(tracks, TEACHER)
    assert stays[slides & tracks.visible.all(1)].mean() < 0.1
    assert stays[~slides].mean() > 0.9  # at an edge, the nearest tracks may belong to the other layer


def test_the_chained_tracks_fill_the_frames_that_the_teacher_does_not_show():
    tracks, _ = chained()
    assert stayed(tracks, replace(TEACHER, visible=TEACHER.visible & (np.arange(FRAMES) < 2))).mean() > 0.95
    assert stayed(
        tracks, replace(TEACHER, xy=TEACHER.xy[:0], visible=TEACHER.visible[:0], first=TEACHER.first[:0])
    ).all()
