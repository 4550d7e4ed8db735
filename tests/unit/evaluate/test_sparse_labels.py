"""Labels in only some frames score like a video that has only these frames."""

import pickle

import numpy as np
import pytest

from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.errors import InputError
from everypoint.evaluate.files import load_ground_truth
from everypoint.evaluate.protocol import evaluate_tracks, queries_from_annotations

LABELLED, SIZE = [1, 4, 5, 9], (256, 256)


def scores(xy, visible, points, occluded):
    queries, ids, _ = queries_from_annotations(points, occluded, ["first"], 5, SIZE)
    arrays = {"xy": np.float32(xy.swapaxes(0, 1)), "visible": visible.T, "confidence": np.float32(visible.T)}
    tracks = Tracks(**arrays, queries=queries, query_ids=ids, frame_size=SIZE, fps=1, meta={})
    return evaluate_tracks(tracks, points, occluded, ["first"])["modes"]["first"]


@pytest.mark.parametrize("marked_by", ["known", "nan"])
def test_only_known_labels_are_queried_and_scored(marked_by, tmp_path, caplog):
    random = np.random.default_rng(0)
    points = random.uniform(0.2, 0.8, (6, 1, 2)).repeat(10, 1)
    xy, (hidden, occluded) = random.normal(256 * points, 3), random.random((2, 6, 10)) < 0.2
    known = np.tile(np.isin(np.arange(10), LABELLED), (6, 1))
    if marked_by == "known":
        arrays = {"points": np.where(known[..., None], points, -1), "occluded": occluded, "known": known}
    else:
        arrays = {"points": np.where(known[..., None], points, np.nan), "occluded": occluded & known}
    np.savez(path := tmp_path / "clip.annotations.npz", **arrays)
    (truth,) = load_ground_truth(path)
    found = scores(xy, ~hidden, truth.points, truth.occluded)
    expected = scores(*(of[:, LABELLED] for of in (xy, ~hidden, points, occluded)))
    for name in ("average_jaccard", "occlusion_accuracy", "average_pts_within_thresh"):
        assert found[name] == pytest.approx(expected[name])
    assert not caplog.text


def test_known_needs_the_shape_of_the_labels(tmp_path):
    path = tmp_path / "clip.annotations.npz"
    np.savez(path, points=np.zeros((2, 3, 2)), occluded=np.zeros((2, 3), bool), known=np.ones((3, 2), bool))
    with pytest.raises(InputError, match="known must be"):
        load_ground_truth(path)


def _marked(labelled, visible):
    """The masks of the field's files, in which an unlabelled point is not visible."""
    shown = labelled & visible
    return {
        "PointOdyssey v1.2": {"visibs": shown, "valids": labelled},
        "PointOdyssey v1.0": {"visibilities": np.where(labelled, visible, 2).astype(np.float16)},
        "EgoPoints": {"visibs": 1.0 * shown, "valids": 1.0 * shown, "vis_valids": 1.0 * labelled},
        "CoTracker": {"visibility": shown, "valid": labelled[None]},
        "pickle": {"occluded": ~shown, "valids": labelled},
    }


@pytest.mark.parametrize("layout", _marked(np.ones(1, bool), np.ones(1, bool)))
def test_labels_that_a_file_marks_as_invalid_are_unknown(layout, tmp_path):
    labelled, visible = np.random.default_rng(0).random((2, 6, 10)) < 0.7
    arrays = {"points": np.full((6, 10, 2), 0.5)} | _marked(labelled, visible)[layout]
    if layout == "pickle":
        (path := tmp_path / "clip.pkl").write_bytes(pickle.dumps({"clip": arrays}))
    else:
        np.savez(path := tmp_path / "clip.annotations.npz", **arrays)
    (truth,) = load_ground_truth(path)
    np.testing.assert_array_equal(truth.occluded, labelled & ~visible)
    np.testing.assert_array_equal(np.isfinite(truth.points).all(-1), labelled)
