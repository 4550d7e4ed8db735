"""The hash grid through a stand-in with the interface of tiny-cuda-nn's bindings, on an imitated GPU."""

import itertools
import math
import sys
from types import SimpleNamespace

import numpy as np
import pytest
import torch

from everypoint.config.models import RayField
from everypoint.errors import MissingPackageError, ResourceError
from everypoint.motion.files import load_model, save_model
from everypoint.motion.omnimotion.variants.hashgrid import HashNet
from tests.unit.test_on_cuda import on_both


class NetworkWithInputEncoding(torch.nn.Module):
    """Point by point from its configuration alone, with ``params`` of its own and results in half precision."""

    def __init__(self, n_input_dims, n_output_dims, encoding_config, network_config, seed=1337):
        super().__init__()
        grid, net = SimpleNamespace(**encoding_config), SimpleNamespace(**network_config)
        assert (n_input_dims, grid.otype, net.activation, net.output_activation) == (2, "HashGrid", "ReLU", "None")
        self.scales = [grid.base_resolution * grid.per_level_scale**level - 1 for level in range(grid.n_levels)]
        self.rows = [min(-(-((math.ceil(s) + 1) ** 2) // 8) * 8, 2**grid.log2_hashmap_size) for s in self.scales]
        widths = [grid.n_levels * grid.n_features_per_level, *[net.n_neurons] * net.n_hidden_layers, n_output_dims]
        self.sizes = [a * b for a, b in itertools.pairwise(widths)] + [n * grid.n_features_per_level for n in self.rows]
        self.params = torch.nn.Parameter(torch.zeros(sum(self.sizes)))

    def forward(self, x):
        parts = self.params.split(self.sizes)
        levels = list(zip(self.scales, self.rows, parts[-len(self.rows) :]))
        hidden = torch.stack([torch.cat([self.read(point, *level) for level in levels]) for point in x.cpu().tolist()])
        for number, matrix in enumerate(parts[: -len(self.rows)]):
            hidden = (hidden.relu() if number else hidden) @ matrix.view(-1, hidden.shape[1]).T
        return hidden.half()

    @staticmethod
    def read(point, scale, rows, table):
        (x, y), side, total = (value * scale + 0.5 for value in point), math.ceil(scale) + 1, 0
        for a, b in itertools.product((int(x), int(x) + 1), (int(y), int(y) + 1)):
            row = a + b * side if side**2 <= rows else a ^ (b * 2654435761 % 2**32)
            total = total + (1 - abs(x - a)) * (1 - abs(y - b)) * table.view(rows, -1)[row % rows]
        return total


def codes_and_gradient(backend, device):
    generator = torch.Generator().manual_seed(0)
    net = HashNet(2, 128, generator, backend)
    net.params.data.normal_(0, 0.2, generator=generator)
    codes = net.to(device)(torch.rand(3, 2, generator=generator).to(device))
    codes.square().sum().backward()
    assert list(net.state_dict()) == ["params"]
    return codes.detach().cpu().numpy(), net.params.grad.cpu().numpy()


def assert_alike(found, expected):
    for one, other in zip(found, expected):
        assert np.linalg.norm(one - other) < 0.03 * np.linalg.norm(other)  # half precision, which may flip a rectifier


@pytest.mark.parametrize(
    "backend, installed, used", [("auto", True, True), ("auto", False, False), ("torch", True, False)]
)
def test_it_runs_on_cuda_where_it_is_installed(backend, installed, used, monkeypatch):
    monkeypatch.setitem(sys.modules, "tinycudann", sys.modules[__name__] if installed else None)
    expected, found = on_both(lambda device: codes_and_gradient(backend, device))
    assert_alike(found, expected)
    assert np.array_equal(found[0], found[0].astype(np.float16)) == used


def test_if_it_is_demanded_the_sentence_says_what_is_missing(monkeypatch):
    monkeypatch.setitem(sys.modules, "tinycudann", None)
    with pytest.raises(ResourceError, match="needs a CUDA device"):
        codes_and_gradient("tinycudann", "cpu")
    with pytest.raises(MissingPackageError, match="pip install"):
        on_both(lambda device: codes_and_gradient("torch" if str(device) == "cpu" else "tinycudann", device))


@pytest.mark.slow
def test_its_model_opens_without_it(tmp_path):
    options = RayField(nvp={"code": "hash", "hash_grid": "tinycudann", "hidden": 8}, field={"hidden": 8})
    save_model(tmp_path / "model.pt", options.build(3, (8, 8), 0))
    assert load_model(tmp_path / "model.pt").bijection.codes().shape == (3, 128)
