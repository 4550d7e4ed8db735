"""Long tracks at the edge of an occluder, and between key frames."""

from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest
from scipy.ndimage import map_coordinates

import everypoint
from everypoint.base.artifacts.long_tracks import LongTracks, checked
from everypoint.correspondences.flow.key_motion import KeyMotion, half_size_luma
from everypoint.data.video.views import enlarged
from everypoint.motion.inference import confidence
from everypoint.motion.windows import model_at
from everypoint.supervision.long_tracks import surfaces
from everypoint.supervision.long_tracks.consensus import consensus
from everypoint.supervision.long_tracks.filled import filled
from tests.unit.correspondences.flow.test_key_motion import SIZE, panned
from tests.unit.supervision.long_tracks import made
from tests.unit.supervision.long_tracks.made import BACKGROUND, FRAMES, exact_tracks, images, random_queries, truth


@pytest.fixture(scope="module")
def dragged():
    """As with real flows, the tracks up to 4 px behind the square leave with it. Features do not tell."""
    tracks = exact_tracks((BACKGROUND, (10, 18, 30, 26, 4.0, 0.0)), count=600)
    return replace(tracks, appearance=tracks.appearance[..., :0], luma=np.stack(list(map(half_size_luma, images()))))


@pytest.mark.slow
def test_a_query_that_has_just_come_out_stays_on_its_surface(dragged):
    queries = np.float32([(t, 11.5 + 4 * t, y) for t in (1, 2, 3) for y in range(22, 40, 2)])

    def share_right(tracks):
        found = consensus(tracks, queries, np.zeros(len(queries), int), FRAMES, 16)
        return np.mean(np.linalg.norm(found.xy - truth(queries)[0], axis=-1)[:, -1] < 2)

    assert share_right(replace(dragged, luma=None)) < 0.5
    assert share_right(dragged) > 0.85


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("place", "confused_until"), [((14, 30), 1), ((55, 5), 1), ((55, 5), 12), ((55, 5), 24)])
def test_a_query_that_the_model_takes_for_its_occluder_enters_it_later(place, confused_until, monkeypatch):
    """In its first frames, the mock model moves all that lies left of x = 60 with the square, at any depth."""
    frames, mapped_from = 40, []

    def map_points(model, xy, z, i, j):
        mapped_from.extend(i.tolist())
        velocity = np.where(((i <= confused_until) & (xy[..., 0] < 60))[..., None], (4, 0), BACKGROUND[4:])
        z = z + 0 * j
        return xy + (j - i + 0 * z)[..., None] * velocity, z

    monkeypatch.setattr(confidence, "map_points", map_points)
    monkeypatch.setattr(confidence, "depths_at", lambda model, xy, t: np.zeros(len(xy)))
    monkeypatch.setattr(confidence, "depths_around", lambda model, xy, *_: np.zeros((4, len(xy))))
    tracks = replace(exact_tracks(frames=frames), luma=np.stack(list(map(half_size_luma, images(frames=frames)))))
    estimator = confidence.ConfidenceEstimator(SimpleNamespace(video=None), tracks)
    queries = np.float32([(1, *place), (1, 80, 10)])
    xy, _ = estimator.follow(queries, estimator.votes(queries))
    np.testing.assert_allclose(xy.swapaxes(0, 1), truth(queries, frames=frames)[0], atol=0.1)
    assert mapped_from.count(0) <= 1  # where all three gaps before the queries end


@pytest.mark.slow
def test_surface_weights_are_those_of_plain_numpy(dragged):
    queries, near = random_queries(30), np.random.default_rng(0).integers(600, size=(30, 5))
    offsets, differences = np.mgrid[-2:3, -2:3].reshape(2, -1), np.full(near.shape, 255.0)

    def patch(t, xy):
        return map_coordinates(dragged.luma[t], xy[::-1, None] / 2 - 0.25 + offsets, float, 1, "nearest")

    for (n, k), track in np.ndenumerate(near):
        t, xy = int(queries[n, 0]), queries[n, 1:]
        own, path = patch(t, xy), xy + dragged.xy[track] - dragged.xy[track, t]
        spread = (offsets**2).sum(0) / surfaces.SIGMA_CELLS**2 + ((own - own[12]) / surfaces.SIGMA_LEVELS) ** 2
        for times in t + np.outer((1, -1), surfaces.GAPS_FRAMES):
            if 0 <= times[-1] < FRAMES:
                apart = np.mean([np.abs(patch(s, path[s]) - own) for s in times], 0)
                differences[n, k] = min(differences[n, k], np.average(apart, weights=np.exp(-spread / 2)))
    weights = (differences + surfaces.NOISE_LEVELS) ** -surfaces.POWER
    expected = np.minimum(surfaces.EQUAL_RATIO**surfaces.POWER * weights / weights.max(1, keepdims=True), 1)
    np.testing.assert_allclose(surfaces.surface_weights(dragged, queries, near), expected, rtol=1e-3)


def test_luma_of_another_video_is_refused(dragged):
    with pytest.raises(ValueError, match="grey frames"):
        checked(replace(dragged, luma=dragged.luma[1:]), FRAMES)


def test_tracks_of_unequal_windows_are_measured_in_all_frames():
    times, keys = np.arange(31), np.array([0, 3, 6, 9, 15, 22, 30])
    shifts, first = 0.3 * times + np.sin(2 * times), np.repeat([0, 3], 60)
    starts = np.random.default_rng(0).uniform(30, 100, (120, 1, 2))
    xy = np.float32(starts + shifts[keys[first[:, None] + np.arange(4)], None] * (1, 0))
    appearance = np.zeros((31, 1, 1, 0), np.int8)
    tracks = LongTracks(xy, np.ones((120, 4), bool), first, appearance[keys], SIZE)
    found = checked(filled(tracks, KeyMotion(panned(shifts), chosen=keys), appearance), 31)
    assert (len(found.xy), found.span, found.tracked_frames) == (120, 10, 7)
    for t in times[1:]:
        _, before, here = found.shown(t - 1, t)
        np.testing.assert_allclose(np.median(here - before, 0), (shifts[t] - shifts[t - 1], 0), atol=0.15)


@pytest.mark.slow
@pytest.mark.parametrize("more", [{}, {"windows": {"frames": 20}}])
def test_a_saved_model_has_no_pictures_and_gives_the_same_tracks_with_its_video(more, tmp_path):
    frames = images(frames=34 if more else 18)
    model = everypoint.fit(frames, options=made.small("motion-model", 20) | more, device="cpu", on_cut="ignore")
    model.save(tmp_path / "model.pt")
    alone, again = (everypoint.load_model(tmp_path / "model.pt", video) for video in (None, frames))
    assert model_at(alone.network, 0)[0].long_tracks.luma is None
    tracks = model_at(again.network, 0)[0].long_tracks
    expected = [half_size_luma(image) for image in enlarged(frames[: tracks.frames], tracks.size)]
    np.testing.assert_array_equal(tracks.luma, expected)
    np.testing.assert_array_equal(again.track(grid=4).xy, model.track(grid=4).xy)
    assert np.isfinite(alone.track(grid=4).xy).all()
