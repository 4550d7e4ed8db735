"""Long tracks are the same whether their networks run in the same job or in one before, and on any threads."""

import numpy as np
import pytest
import torch

import everypoint
from everypoint.base.artifacts.flows import FlowPartWriter, FlowStore
from everypoint.config.presets import load_preset
from everypoint.correspondences.flow import loaded
from everypoint.correspondences.flow.pairs import plan_pairs
from everypoint.supervision.long_tracks.assembly import long_tracks_of
from everypoint.supervision.long_tracks.networks import Networks, StoredNetworks
from everypoint.supervision.sources.base import SparseVideo
from everypoint.trackers.selection.network import WEIGHTS, load_network
from tests.fakes import cotracker_weights, install_cotracker
from tests.fakes.cuda import fake_cuda
from tests.stages import steps_of
from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.correspondences.features.test_vit import authors_file
from tests.unit.correspondences.flow.scenes import shifted_texture
from tests.unit.supervision.long_tracks.made import small
from tests.unit.trackers.redetection import test_semantic

encoded = test_semantic.encoded


@pytest.fixture
def all_networks(tmp_path, monkeypatch, encoded):
    """A video of two windows, and a preset with ResNet and DINOv2."""
    monkeypatch.setattr("everypoint.config.trackers.PIXELS", 1)
    monkeypatch.setattr("everypoint.supervision.long_tracks.chained.SPAN_FRAMES", 8)
    monkeypatch.setattr("everypoint.supervision.long_tracks.chained.MIN_QUERIES_PER_THREAD", 16)
    monkeypatch.setattr("everypoint.supervision.long_tracks.chained.VOTES_AT_ONCE", 50)
    changes = {
        "features": {"weights": random_resnet(tmp_path)[1], "precision": "float32"},  # as on a GPU
        "long_tracks": {"per_frame": 40, "selected": 50},
    }
    clip = everypoint.open_clip(test_semantic.covered()[4:14], "draft", on_cut="ignore")
    return SparseVideo(clip.frames, clip.meta), load_preset("motion-model", {"motion-model": changes})


@pytest.mark.slow
def test_stored_outputs_give_the_same_tracks_without_any_network(all_networks, tmp_path, monkeypatch, encoded):
    networks = Networks(*all_networks, "cpu")
    expected = long_tracks_of(networks, networks.preset.flow, {}, None, 0, threads=1)
    networks.write_all(tmp_path / "stored")
    encoded.clear()
    selection = set(load_network(WEIGHTS).modules())

    def only_the_selection(module, *inputs):
        assert module in selection
        return module.forward(*inputs)

    monkeypatch.setattr(torch.nn.Module, "__call__", only_the_selection)
    found = long_tracks_of(
        StoredNetworks(*all_networks, tmp_path / "stored"), networks.preset.flow, {}, None, 0, threads=3
    )
    assert not encoded
    assert expected.key_times is not None
    np.testing.assert_equal(vars(found), vars(expected))


@pytest.mark.slow
def test_the_networks_run_on_a_gpu(all_networks, tmp_path):
    with fake_cuda() as waits:
        networks = Networks(*all_networks, "cuda")
        networks.resnet()
        assert waits["synchronize"] == len(networks.video.frames)
        networks.write_all(tmp_path / "stored")
    found = StoredNetworks(*all_networks, tmp_path / "stored").resnet()
    np.testing.assert_allclose(found.astype(int), Networks(*all_networks, "cpu").resnet(), atol=1)


@pytest.mark.slow
@pytest.mark.parametrize("megabytes", [0.0, 0.003, 1.0])
def test_loaded_flows_are_those_of_their_files(tmp_path, monkeypatch, megabytes):
    monkeypatch.setattr(loaded, "HELD_MB", megabytes)
    random = np.random.default_rng(0)
    writer = FlowPartWriter(tmp_path / "flows", "", (12, 16))
    for source, targets in plan_pairs(6, "all").items():
        flows = random.normal(size=(len(targets), 12, 16, 2))
        flows[3, :4] = np.inf
        writer.write(source, targets, flows)
    writer.publish()
    store = FlowStore([tmp_path / "flows"])
    i, j = random.permuted(np.tile(np.arange(4), (200, 1)), axis=1).T[:2]
    xy = random.uniform(-2, 17, (200, 2)).astype(np.float32)
    found = loaded.LoadedFlows(store, range(2, 6), (1, 2)).sample(i, j, xy)
    assert np.isnan(found).any()
    np.testing.assert_allclose(found, store.sample(i + 2, j + 2, xy), atol=1e-4)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("name", ["motion-model", "omnimotion-fast", "omnimotion", "cadex"])
@pytest.mark.parametrize("where", ["all", None])
def test_one_line_replaces_the_flows_by_checked_tracks_of_cotracker(name, where):
    preset = load_preset(name, {where or name: {"source": "cotracker"}})
    assert "flow" not in {step.stage.name for step in steps_of(name, preset)}
    assert preset.feature_maps.model == "dinov2-vits14"
    assert preset.sparse.cotracker.cycle_threshold
    assert preset.sparse.appearance_threshold


@pytest.mark.slow
def test_a_model_learns_from_cotracker_alone(tmp_path, monkeypatch):
    install_cotracker(monkeypatch)
    options = {name: of for name, of in small("motion-model", 60).items() if name in ("model", "optimize")}
    options["sparse"] = {"cotracker": {"weights": str(cotracker_weights(tmp_path / "cotracker.pth")), "grid": 12}}
    options["features"] = {"weights": authors_file(tmp_path, "dinov2-vits14")}
    model = everypoint.fit(
        shifted_texture(4, (56, 84), (2, 0)), "motion-model", options=options | {"source": "cotracker"}
    )
    found = model.track([(0, 30, 20), (0, 40, 30)], refine=False)
    np.testing.assert_allclose(found.xy[3] - found.xy[0], [(6, 0), (6, 0)], atol=1)
