"""Objects order the first depth, choose a point's neighbours, and keep their occluded points."""

import numpy as np
import pytest

import everypoint
from everypoint.applications.segmentation.objects import Objects
from everypoint.applications.segmentation.occluded import with_object
from everypoint.applications.segmentation.views import logits_of, packed
from everypoint.errors import InputError
from everypoint.supervision.long_tracks.consensus import consensus
from everypoint.supervision.long_tracks.first_depth import depth_maps
from everypoint.supervision.long_tracks.layers import layered, with_objects
from tests.unit.supervision.long_tracks import made

STILL, POLE = (-999, -999, 9999, 9999, 0, 0), (44, 0, 12, 64, 0, 0)
PIXELS = np.dstack(np.meshgrid(np.arange(96), np.arange(64)))


def labels_of(layers):
    return np.uint8([made.shown(PIXELS, t, layers) for t in range(made.FRAMES)])


@pytest.mark.slow
@pytest.mark.parametrize("layers", [(STILL, made.SQUARE, POLE), (STILL, POLE, made.SQUARE)])
def test_the_occluder_comes_to_the_front_whatever_its_speed(layers):
    tracks = with_objects(made.exact_tracks(layers), labels := labels_of(layers))
    maps = depth_maps(tracks, layered(tracks, np.array([0.7, -0.7, 0.7])[tracks.owners]))
    back, middle, front = (np.quantile(maps[labels == k], (0.05, 0.95)) for k in range(3))
    assert front[1] + 0.2 < middle[0] <= middle[1] < back[0] - 0.2


@pytest.mark.slow
def test_so_does_a_part_of_the_scene_that_nobody_has_marked():
    labels = labels_of(layers := (STILL, made.SQUARE, POLE))
    tracks = with_objects(made.exact_tracks(layers), labels % 2)
    depth = depth_maps(tracks, layered(tracks, 0.7 - tracks.owners))[4]
    square = np.median(depth[labels[4] == 1])
    assert (depth[22:40, 46:54] < square).mean() > 0.9
    assert (depth[labels[4] == 0] > square).mean() > 0.97


def test_a_point_at_an_edge_goes_with_its_own_object():
    tracks = made.exact_tracks(count=150)
    tracks.appearance[:] = 1
    queries = np.float32([(0, x, y) for x in (13, 14, 39, 40) for y in range(19, 43, 3)])
    known = with_objects(tracks, labels_of((made.BACKGROUND, made.SQUARE)))
    first, true = np.zeros(len(queries), np.int64), made.truth(queries)[0]
    without, given = (abs(consensus(of, queries, first, 10, 8).xy - true)[:, 1].max() for of in (tracks, known))
    assert given < 0.01 < 3 < without


def test_an_occluded_point_stays_in_the_box_of_its_object():
    t = np.arange(9.0)
    boxes, hidden = np.column_stack([5 * t, 0 * t, 20 + 0 * t, 20 + 0 * t]), (t > 2) & (t < 7)
    true = np.repeat(boxes[:, None, :2] + (4, 9), 2, 1)
    boxes[hidden], given = (15, 0, 2, 20), true + hidden[:, None, None] * [(80, 0), (3, 0)]
    found = with_object(given, ~np.column_stack([hidden] * 2), boxes, boxes[:, 2] * 20)
    np.testing.assert_allclose(found[:, 0], true[:, 0])
    assert np.array_equal(found[:, 1], given[:, 1])  # which has not strayed


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "windows"), [("cadex-fast", {}), ("omnimotion-fast", {}), ("motion-model", {"frames": 8})]
)
def test_a_fit_with_objects_keeps_their_order(name, windows):
    labels, frames = labels_of(layers := (STILL, made.SQUARE, POLE)), made.images(layers)
    masks = {k: [packed(logits_of(of == k)) for of in labels] for k in (1, 2)}
    objects = Objects(everypoint.open_clip(frames, "draft").meta, {1: "square", 2: "pole"}, masks)
    options = made.small(name, 30, windows=windows, flow={"quality": "medium"})
    model = everypoint.fit(frames, name, "cpu", options=options, objects=objects)
    back, square, pole = (np.median(model.depth(8)[labels[8] == k]) for k in range(3))
    assert pole < square < back
    assert model.track([(0, 20, 30)], objects=objects).objects.tolist() == ["square"]
    with pytest.raises(InputError, match="not the objects of"):
        everypoint.fit(frames, name, "cpu", objects=objects, start=1)


def test_the_scene_behind_a_limb_that_swings_away_stays_behind():
    labels = labels_of(layers := (STILL, made.SQUARE))
    labels[::2, 32:] = 0
    tracks = made.exact_tracks(layers)
    tracks.visible[tracks.xy[:, 0, 1] > 32] = True  # tracks bridge such short occlusions
    tracks = with_objects(tracks, labels)
    still = (np.ptp(tracks.xy, axis=1).sum(1) == 0) & (tracks.owners == 0)
    assert layered(tracks, 0.7 - tracks.owners)[still].min() > 0.5
