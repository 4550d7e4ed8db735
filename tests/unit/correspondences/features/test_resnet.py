"""ResNet-18's features are timm's, on cells that tile the frame."""

import numpy as np
import pytest
import timm
import torch
import torch.nn.functional as F

from everypoint.config.cost import Size
from everypoint.config.features import ResNet
from everypoint.correspondences.features.resnet import LAYER2, ThreeStages, _image
from everypoint.errors import AssetError


def random_resnet(folder, name="resnet18"):
    """A network with random weights and statistics, and the path of its file."""
    with torch.random.fork_rng():
        torch.manual_seed(0)
        network = timm.create_model(name, zero_init_last=False)
        network(torch.randn(2, 3, 64, 64))
    torch.save(network.state_dict(), folder / "resnet.pth")
    return network.eval(), str(folder / "resnet.pth")


@pytest.mark.slow
def test_features_are_those_of_timm_half_a_cell_on(tmp_path):
    network, path = random_resnet(tmp_path)
    frame = np.random.default_rng(0).integers(0, 255, (64, 96, 3), np.uint8)
    image = F.pad(torch.from_numpy(frame).permute(2, 0, 1)[None] / 255, (0, 4, 0, 4), "replicate")
    image = F.avg_pool2d(image, 2, 1)[..., 3:, 3:]  # pixel 0 shows 3.5, the middle of the first cell
    mean, deviation = (torch.tensor(network.pretrained_cfg[name]).view(3, 1, 1) for name in ("mean", "std"))
    with torch.no_grad():
        expected = network.forward_intermediates((image - mean) / deviation, [2], intermediates_only=True)[0][0]
    found = ResNet(weights=path, precision="float32").open().features(frame[None])[0]
    assert found.shape == (8, 12, 128)
    np.testing.assert_allclose(found, F.normalize(expected, dim=0).permute(1, 2, 0), atol=0.01)  # pixels are rounded


@pytest.mark.slow
def test_bfloat16_gives_nearly_the_same_features(tmp_path):
    path, frames = random_resnet(tmp_path)[1], np.random.default_rng(0).integers(0, 255, (1, 32, 32, 3), np.uint8)
    full, half = (ResNet(weights=path, precision=of).open().features(frames) for of in ("float32", "bfloat16"))
    assert (full != half).any()
    assert np.vecdot(full, half, dtype=float).min() > 0.999


@pytest.mark.slow
def test_another_network_is_refused(tmp_path):
    with pytest.raises(AssetError, match="ResNet-18"):
        ResNet(weights=random_resnet(tmp_path, "resnet10t")[1]).open().features(np.zeros((1, 16, 16, 3), np.uint8))


@pytest.mark.slow
def test_three_stages_are_those_of_timm_in_the_cells_of_the_second(tmp_path):
    network, path = random_resnet(tmp_path)
    frame = np.random.default_rng(0).integers(0, 255, (64, 96, 3), np.uint8)
    with torch.no_grad():
        image = torch.from_numpy(_image(frame, 8, 12)).permute(2, 0, 1)[None]
        fine, middle, coarse = (
            of[0] for of in network.forward_intermediates(image, [1, 2, 3], intermediates_only=True)
        )
    found = np.split(ThreeStages(ResNet(weights=path, precision="float32")).features(frame[None])[0, 2, 4], [64, 192])
    for ours, theirs in zip(found, (fine[:, 3:6, 7:10].mean((1, 2)), middle[:, 2, 4], coarse[:, 1, 2])):
        np.testing.assert_allclose(ours, F.normalize(theirs, dim=0), atol=1e-3)  # float16


@pytest.mark.slow
def test_three_stages_in_bytes_contain_the_features_of_two(tmp_path, monkeypatch):
    shares = []
    monkeypatch.setattr("everypoint.base.host.progress.listeners", [shares.append])
    options = ResNet(weights=random_resnet(tmp_path)[1])
    frames = np.random.default_rng(0).integers(0, 255, (2, 40, 56, 3), np.uint8)
    found = ThreeStages(options).in_bytes(frames) / 255
    assert shares == [0.5, 1]
    np.testing.assert_allclose(found, ThreeStages(options).features(frames), atol=0.57 / 255)  # rounded, in float16
    np.testing.assert_allclose(found[..., LAYER2], options.open("cpu").features(frames), atol=0.57 / 255)


def test_only_large_frames_are_shrunk():
    sizes = (480, 854), (1080, 1920), (400, 700), (256, 256)
    cells = [ResNet(scale=0.75).map_size(Size(1, *size))[:2] for size in sizes]
    assert cells == [(45, 80), (101, 180), (45, 79), (32, 32)]
