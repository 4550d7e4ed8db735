"""``quick`` as a source: where its tracks start, and that they are right in every temporal window."""

import numpy as np
import pytest

from everypoint.config.matches import QuickMatches
from everypoint.geometry import inside_index, length
from everypoint.supervision.sources import quick
from everypoint.supervision.sources.base import SparseVideo
from everypoint.supervision.sources.quick import Coverage
from tests.unit.supervision.depth.videos import frames_and_meta
from tests.unit.supervision.long_tracks.made import SIZE, images, truth


def test_half_of_the_first_queries_lie_on_the_subject():
    subject = np.zeros((4, *SIZE), bool)
    subject[..., :18] = True
    queries = Coverage(subject, SIZE).queries(range(1, 4, 2), 4000, np.random.default_rng(0))
    assert set(queries[:, 0]) == {1, 3}
    assert inside_index(queries[:, 1:], *SIZE).all()
    assert (queries[:, 1] < 17.5).mean() == pytest.approx(0.5, abs=0.03)


def test_later_queries_lie_where_few_tracks_are_visible():
    coverage, random = Coverage(np.zeros((2, *SIZE), bool), SIZE), np.random.default_rng(0)
    xy = np.tile(np.dstack(np.indices(SIZE)[::-1]).reshape(-1, 2), (2, 1, 1))
    coverage.add(xy, np.stack([xy[0, :, 0] >= 24, xy[1, :, 0] < 72]))  # each frame lacks a quarter
    t, x, _ = coverage.queries(range(2), 2000, random).T
    assert np.where(t == 0, x < 24, x > 71).mean() > 0.6


@pytest.mark.parametrize("span", [96, pytest.param(6, marks=pytest.mark.slow)])
def test_the_tracks_follow_the_layers_and_cover_all_frames(span, monkeypatch, barely_enlarged):
    monkeypatch.setattr(quick, "SPAN_FRAMES", span)
    frames = images(frames=8)
    video = SparseVideo(frames, frames_and_meta(len(frames), SIZE)[1])
    groups = list(QuickMatches(points=60, features=None).open(0).tracks(video, 0))
    xy, visible = (np.concatenate([of[field] for of in groups], 1) for field in (0, 1))
    start, columns = visible.argmax(0), np.arange(visible.shape[1])
    true_xy, true_visible, _ = truth(np.column_stack([start, xy[start, columns]]), frames=len(frames))
    assert len(columns) == pytest.approx(60 * max(1, 8 / span), abs=4)
    assert visible.sum(0).max() == min(span, 8)
    assert visible.sum(1).min() > 20
    assert (length(xy - true_xy.swapaxes(0, 1)) < 1)[visible & true_visible.T].mean() > 0.85  # some lie on the edge
