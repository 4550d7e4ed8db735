"""The dense output of every kind of model, and its map with visibility and depth, against its own tracks."""

import dataclasses

import cv2
import numpy as np
import pytest
import torch

import everypoint
from everypoint.errors import InputError, ResourceError
from everypoint.motion.inference.readout import map_points, model_depths
from everypoint.pipeline.clip import dense as dense_module
from tests.unit.motion.checkpoints import VARIANTS, published
from tests.unit.motion.test_published import video
from tests.unit.supervision.long_tracks.made import KINDS, images, small

pytestmark = pytest.mark.slow
ROUNDING = 1 / 64 + 1e-3  # half a step of the stored displacements, and float32's error in other batches


def fit(name="motion-model", frames=4, options=None, **more):
    """A model of 32 x 48 pixels in which a square covers the background."""
    clip = np.stack([cv2.resize(image, (48, 32), interpolation=cv2.INTER_AREA) for image in images(frames=frames)])
    return everypoint.fit(clip, name, "cpu", options=small(name, 10, **options or {}), on_cut="ignore", **more)


def assert_is_exact(model, frame, target):
    """Compare every fifth pixel, so that the tracks are computed in other batches."""
    height, width = model.meta.original_size
    y, x = np.mgrid[:height, :width].reshape(2, -1)[:, ::5]
    tracks, dense = model.track(np.c_[0 * x + frame, x + 0.5, y + 0.5], refine=False), model.dense(frame)
    assert np.abs(tracks.xy - tracks.xy[frame]).max() > 4 * ROUNDING
    xy, visible = (np.stack(of)[:, y, x] for of in zip(*map(dense.at, range(len(dense))), strict=True))
    np.testing.assert_allclose(xy, tracks.xy, atol=ROUNDING, rtol=0)
    np.testing.assert_array_equal(visible, tracks.visible)
    np.testing.assert_allclose(dense.confidence[:, y, x], tracks.confidence, atol=0.026)  # steps of 0.05
    np.testing.assert_allclose(dense.depth[:, y, x], tracks.depth, atol=1e-4)
    np.testing.assert_allclose(model.depth(frame)[y, x], tracks.depth[frame], atol=1e-4)
    points, frames = torch.tensor(tracks.queries[:, 1:], requires_grad=True), [frame, target]
    mapped = model.map(points, frame, np.c_[frames], full=True)
    assert torch.equal(mapped.xy, model.map(points, frame, np.c_[frames]))
    np.testing.assert_array_equal(mapped.visible, tracks.visible[frames])
    np.testing.assert_allclose(mapped.depth.detach(), tracks.depth[frames], atol=1e-4)
    assert mapped.depth.requires_grad
    return dense


@pytest.mark.parametrize("name", KINDS)
def test_an_enlarged_model_of_long_tracks(name, monkeypatch, tmp_path):
    monkeypatch.setattr(dense_module, "POSITIONS_AT_ONCE", 2000)  # four blocks
    model = fit(name)
    assert model.network.frame_size != model.meta.original_size
    dense = assert_is_exact(model, 1, 3)
    assert 0 < dense.visible[3].mean() < 1
    dense.save(tmp_path / "dense.npz")
    np.testing.assert_array_equal(everypoint.load_dense(tmp_path / "dense.npz").depth, dense.depth)


@pytest.mark.parametrize("name", KINDS)
def test_points_that_enter_the_model_once_arrive_where_it_carries_them(name):
    network, xy = fit(name).network, np.random.default_rng(0).uniform(5, 100, (50, 2))
    depths = np.linspace(*network.depth_range, 50)
    places, z = map_points(network, xy, depths, 1, np.c_[:4])
    for t in range(4):
        expected = map_points(network, xy, depths, 1, t)
        np.testing.assert_allclose(places[t], expected[0], atol=1e-3)
        np.testing.assert_allclose(z[t], expected[1], atol=1e-5)


def test_temporal_windows_of_resized_frames():
    model = fit(frames=12, options={"windows": {"frames": 8}}, resize=(24, 40))
    assert len(model.windows) == 2
    assert_is_exact(model, 10, 11)


def test_nothing_is_visible_beyond_a_cut_or_in_an_interruption():
    clip = fit(frames=6)._clip
    meta = dataclasses.replace(clip.meta, cuts=[5], interruptions=[[2, 3]])
    footage = dataclasses.replace(clip.footage, meta=meta)
    model = everypoint.Model(everypoint.Clip.of(footage, clip.name, clip.preset, model=clip.model))
    expected = [True, True, False, True, True, False]
    assert assert_is_exact(model, 0, 5).visible.any((1, 2)).tolist() == expected
    assert model.map([24, 4], 0, range(6), full=True).visible.tolist() == expected


@pytest.mark.parametrize("variant", VARIANTS)
def test_an_imported_checkpoint(variant, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    network = published("model.pth", variant)
    clip = everypoint.open_clip(video(4, size=(24, 32)), checkpoint="model.pth", published={"size": (48, 64)})
    y, x = np.mgrid[:24, :32].reshape(2, -1)[:, ::5]
    tracks, dense = clip.track(np.c_[0 * x + 2, x + 0.5, y + 0.5]), clip.dense(2)
    xy, visible = dense.track(tracks.queries[:, 1:])
    np.testing.assert_allclose(xy, tracks.xy, atol=ROUNDING, rtol=0)
    np.testing.assert_array_equal(visible, tracks.visible)
    depths = model_depths(network, np.c_[0 * x + 2, 2 * x + 0.5, 2 * y + 0.5])
    np.testing.assert_allclose(
        dense.depth[:, y, x], depths, atol=1e-5, rtol=1e-4
    )  # random weights give depths above 10


def test_cells_pairs_and_wrong_arguments(monkeypatch):
    model = fit()
    coarse, centre = model.dense(0, cell=8), model.track([(0, 20, 12)], refine=False)
    assert coarse.depth.shape == (4, 4, 6)
    np.testing.assert_allclose(coarse.track([(20, 12)])[0], centre.xy, atol=ROUNDING)
    assert model.depth(0, cell=8).shape == (32, 48)
    queries = np.random.default_rng(0).uniform(0, [4, 48, 32], (200, 3)).astype(int)
    targets, tracks = np.arange(200) % 4, model.track(queries, refine=False)
    pairs = model.map(queries[:, 1:], queries[:, 0], targets, full=True)
    np.testing.assert_array_equal(pairs.visible, tracks.visible[targets, np.arange(200)])
    assert model.map(np.zeros((0, 2)), 0, 1, full=True).visible.shape == (0,)
    for cell in (0, 1.5):
        with pytest.raises(InputError, match="positive whole number"):
            model.dense(0, cell=cell)
    with pytest.raises(InputError, match="only to a model"):
        everypoint.open_clip(images()).dense(0, cell=4)
    monkeypatch.setattr(dense_module, "free_memory", lambda: 30_000)
    with pytest.raises(ResourceError, match="[sS]et cell to 3,"):
        model.dense(0)
    assert model.dense(0, cell=3).visible.shape == (4, 10, 16)


@pytest.mark.parametrize("cell", [1, 4])
def test_a_mask_saves_the_work_for_other_pixels(cell, monkeypatch):
    model, mask, tracked = fit(), np.zeros((32, 48), bool), []
    mask[9:15, 18:27] = True
    whole, with_depth = model.dense(1, cell=cell), dense_module.with_depth
    monkeypatch.setattr(dense_module, "with_depth", lambda *given: tracked.append(given[0]) or with_depth(*given))
    part = model.dense(1, cell=cell, mask=torch.tensor(mask))
    assert len(tracked[0].queries) < whole.visible[0].size / 4
    np.testing.assert_allclose(part.at(3)[0][mask], whole.at(3)[0][mask], atol=2 * ROUNDING)
    np.testing.assert_array_equal(part.at(3)[1][mask], whole.at(3)[1][mask])
    assert (part.visible[1] == np.isfinite(part.depth[1])).all()
    assert mask.sum() <= part.at(1)[1].sum() <= (mask.sum() if cell == 1 else 8 * 12)
    with pytest.raises(InputError, match="marks nothing in frame 1"):
        model.dense(1, mask={0: mask})
