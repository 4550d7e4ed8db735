"""The shape, the matte and the light of paint, from tracks and frames whose truth is exact."""

from types import SimpleNamespace

import numpy as np
import pytest

import everypoint
from everypoint.applications.measure.homography import mapped
from everypoint.applications.propagate.paint import Paint
from everypoint.applications.propagate.shapes import Shape
from everypoint.applications.segmentation.objects import Objects
from everypoint.applications.segmentation.views import logits_of, packed
from everypoint.base.track_arrays import TracksWithError
from everypoint.config.sections import PaintOptions
from everypoint.data.scenes.light import relit
from tests.unit.applications.propagate.test_propagate import FRAMES, MASKS, PIXELS, overlap, painted, stripe
from tests.unit.supervision.long_tracks import made

HOME = np.float32(np.mgrid[:101:10, :101:10].reshape(2, -1).T)
PLANE = np.array([mapped(np.array([[1, 0.01 * t, 9 * (t % 2)], [0, 1, t], [2e-4 * t, 0, 1]]), HOME) for t in range(10)])
BENT = PLANE + np.arange(10)[:, None, None] * np.sin(HOME[:, ::-1] / 18)


def shaped(xy, warp="auto", under=True):
    shape = Shape(xy, np.ones(xy.shape[:2], bool), np.ones(len(HOME), bool) & under, 0, (0, 0, 100, 100), warp)
    return shape, np.array([shape.forth(t, HOME[None])[0] for t in range(len(xy))])


@pytest.mark.slow
def test_a_shaking_plane_stays_flat_although_a_fifth_of_its_tracks_follow_a_reflection():
    xy = PLANE + np.random.default_rng(0).normal(0, 0.3, PLANE.shape) * (np.arange(10) > 0)[:, None, None]
    xy[:, 40:64, 0] += 4 * np.arange(10)[:, None]
    assert abs(shaped(xy)[1] - PLANE).max() < 0.5


@pytest.mark.slow
def test_paint_stays_when_a_shadow_drags_most_of_its_tracks_and_goes_when_its_object_leaves():
    under, away = (abs(HOME - 50) < 25).all(1), np.multiply.outer(np.arange(10), [[5, 0]])
    dragged = PLANE + away * (under & (HOME[:, 0] < 55))[:, None]
    assert abs(shaped(dragged, under=under)[1] - PLANE).max() < 0.5
    assert abs(shaped(PLANE + away * under[:, None], under=under)[1] - PLANE - away).max() < 0.5


@pytest.mark.slow
def test_a_surface_that_bends_gets_a_spline_unless_it_must_be_planar():
    shape, found = shaped(BENT)
    assert abs(found - BENT)[-1].mean() < 0.5 < 2 < abs(shaped(BENT, "planar")[1] - BENT)[-1].mean()
    assert np.median(abs(shape.back(9, found[9:]) - HOME)) < 0.1


def paint_of(image, frames=FRAMES, objects=None, **options):
    def within(queries, _):
        xy, visible, _ = made.truth(np.float32(queries))
        return TracksWithError(xy.swapaxes(0, 1), visible.T, 1.0 * visible.T, 0.0 * visible.T)

    clip = SimpleNamespace(frames=frames, meta=SimpleNamespace(size=made.SIZE), within=within)
    return Paint(image, clip, 0, range(10), PaintOptions(**options), objects)


def layers_of(image, *given, **options):
    return [image, *(of for of, _ in paint_of(image, *given, **options).layers(range(1, 10), [], competes=False))]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("scale", [1, 3])
def test_light_hides_no_paint_and_the_square_does(scale):
    found = layers_of(painted(stripe(0)).repeat(scale, 0).repeat(scale, 1), relit(FRAMES), shading=False)
    for t in (2, 4, 6, 8):  # in the others the stripe ends between two rows
        layer = found[t][scale // 2 :: scale, scale // 2 :: scale]
        assert overlap(layer[..., 3] > 127, stripe(t)) > 0.88  # one px of the square's edge is a tenth
        assert (layer[layer[..., 3] > 127, 0] > 250).all()


@pytest.mark.slow
def test_paint_takes_a_shadow():
    frames = FRAMES.copy()
    frames[2, 30:] //= 2
    red = layers_of(painted(stripe(0)), frames)[2][..., 0]
    assert red[12:22, 58:70].min() > 245
    assert np.median(red[38:46, 58:70]) == pytest.approx(145, abs=15)


@pytest.mark.slow
def test_an_object_occludes_paint_even_if_it_looks_like_the_surface():
    ghost, frames = PIXELS[..., 1] > 30, made.images([made.BACKGROUND])
    masks = [packed(logits_of(ghost & (t == 2))) for t in range(10)]
    found = layers_of(
        painted(stripe(0)), frames, Objects(everypoint.open_clip(frames, "draft").meta, {1: ""}, {1: masks})
    )
    assert overlap(found[2][..., 3] > 127, stripe(2) & ~ghost) > 0.93


@pytest.mark.slow
def test_each_surface_has_its_own_piece_and_paint_across_both_has_none():
    assert len(paint_of(painted(stripe(0) | (MASKS[0] > 0))).pieces) == 2
    assert not paint_of(across := painted(abs(PIXELS[..., 1] - 30) < 12)).pieces
    assert len(paint_of(across, warp="planar").pieces) == 1


@pytest.mark.slow
@pytest.mark.parametrize("where", [np.s_[0, 0], np.s_[63, 95], np.s_[5, 50:90], np.s_[:0]])
def test_a_dot_a_line_and_nothing_are_paint_too(where):
    image = np.zeros((64, 96, 4), np.uint8)
    image[where] = 255
    found = layers_of(image)[2][..., 3] > 127
    assert np.array_equal(found[1:, :-2], image[:-1, 2:, 3] > 0)


@pytest.mark.slow
def test_a_dot_beside_a_large_piece_has_tracks_of_its_own():
    for x in range(84, 88):
        assert len(paint_of(painted(stripe(0) | ((x, 30) == PIXELS).all(-1))).pieces) == 2


@pytest.mark.slow_repeats
@pytest.mark.parametrize("scale", [0, 1, 1000])
def test_tracks_that_collapse_or_scatter_still_give_a_warp(scale):
    xy = scale * np.random.default_rng(0).normal(size=PLANE[:4].shape)
    xy[0] = HOME
    assert np.isfinite(shaped(xy, "free")[1]).all()


@pytest.mark.slow
def test_paint_returns_from_an_occlusion_at_the_seam_of_two_windows():
    layers = (-999, -999, 9999, 9999, 0, 0), (-40, -9, 40, 99, 7, 0)
    options = made.small(
        "motion-model", 150, flow={"quality": "medium"}, windows={"frames": 12}, features={"kind": "resnet"}
    )
    model = everypoint.fit(made.images(layers, 20), "motion-model", "cpu", options=options, on_cut="ignore")
    sign = (abs(PIXELS - (47, 30)) < 9).all(-1)
    found = model.propagate(painted(sign))
    assert len(model.network.windows) > 1
    assert (found[10][..., 3] > 127).sum() < 0.1 * sign.sum()
    assert overlap(found[19][..., 3] > 127, sign) > 0.8
