"""Every weight file of the registry that tests cannot download loads from a double with its real layout and size."""

import subprocess

import pytest
import torch

from everypoint.base.artifacts.weights import load_tensors
from everypoint.config.matches import CotrackerOptions
from everypoint.correspondences.features.vit_weights import load_vit
from everypoint.correspondences.flow.raft.weights import load_weights
from everypoint.data.assets.registry import registry
from everypoint.errors import AssetError
from everypoint.supervision.depth import depth_anything, zoedepth
from everypoint.trackers.trained.alltracker.network import AllTrackerNetwork
from everypoint.trackers.trained.cotracker.runner import CotrackerRunner
from everypoint.trackers.trained.pips.network import load_network
from tests.fakes.weight_files import training_checkpoint, write_double

REAL = {  # other tests load the published files
    *("raft-things", "raft-sintel", "raft-kitti", "raft-small", "xfeat"),
    *("timm-dino-vits16", "resnet18", "dinov2-vits14", "sam2.1-tiny", "zoedepth-nyu-kitti"),
}
DOUBLES = [name for name, item in registry().items() if item.kind == "weights" and name not in REAL]
BYTES = {"pips2": 402 * 2**20}  # besides those of the registry


def load(name, path):
    if name.startswith("torchvision-raft"):
        assert load_weights(path)[1] == ("small" in name)
    elif name.startswith("dino"):
        load_vit(path, name)
    elif name.startswith("depth-anything"):
        depth_anything.load_network(path)
    elif name.startswith("zoedepth"):
        assert zoedepth.load_network(path)[1] == {"zoedepth-kitti": "normed", "zoedepth-nyu": "softplus"}[name]
    elif name.startswith("cotracker"):
        assert CotrackerRunner(CotrackerOptions(model=name.removesuffix("-baseline"), weights=str(path))).predictor
    elif name == "pips2":
        load_network(path)
    else:
        AllTrackerNetwork(load_tensors(path), name, 2**30)


@pytest.mark.slow
@pytest.mark.parametrize("name", DOUBLES)
def test_the_double_loads_and_has_the_published_size(name, tmp_path):
    path = write_double(name, tmp_path / registry()[name].file)
    try:
        if size := registry()[name].bytes or BYTES.get(name):
            assert path.stat().st_size == pytest.approx(size, rel=0.002)  # torch's index and padding vary
        with torch.device("meta") if name.startswith("zoedepth") else torch.device("cpu"):  # skips random weights
            load(name, path)
    finally:
        path.unlink()  # pytest would keep gigabytes


def test_a_pickled_scheduler_is_skipped_or_refused(tmp_path):
    state = {"layer.weight": torch.arange(6.0).view(2, 3)}
    torch.save(training_checkpoint(state), path := tmp_path / "model-000200000.pth")
    torch.testing.assert_close(load_tensors(path), state)
    with pytest.raises(AssetError):
        load_tensors(path, skip_objects=False)


def test_skipped_objects_run_nothing_and_are_no_weights(tmp_path):
    marker, path = tmp_path / "marker", tmp_path / "model.pth"

    class Command:
        def __reduce__(self):
            return subprocess.call, (["touch", str(marker)],)

    torch.save({"model_state_dict": {"weight": torch.ones(1)}, "other": Command()}, path)
    assert list(load_tensors(path)) == ["weight"]
    torch.save({"model_state_dict": {"weight": Command()}}, path)
    with pytest.raises(AssetError, match="does not contain named tensors"):
        load_tensors(path)
    assert not marker.exists()
