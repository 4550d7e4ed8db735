"""People's own training checkpoints of RAFT and DINO give the same weights as the plain files."""

import argparse
import collections
import datetime
import enum
import functools
import os
import pathlib
import random
import sys

import numpy as np
import pytest
import torch

from everypoint.base.artifacts.weights import load_tensors
from everypoint.correspondences.features.raft_encoder import load_encoder
from everypoint.correspondences.features.vit_weights import expected_shapes, load_vit, position_table
from everypoint.correspondences.flow.raft import weights as raft
from everypoint.errors import AssetError


class AttributeDict(dict):
    """As Lightning's."""


class Stage(enum.Enum):
    THINGS = 1


def clutter():
    """What training scripts save beside the weights."""
    layer = torch.nn.Linear(2, 2)
    optimizer = torch.optim.AdamW(layer.parameters())
    found = {
        "args": argparse.Namespace(lr=2e-5, out=pathlib.Path("runs"), stage=Stage.THINGS, device=torch.device("cpu")),
        "optimizer": optimizer.state_dict(),
        "scheduler": torch.optim.lr_scheduler.StepLR(optimizer, 3),
        "best": np.float64(0.3),
        "random": (np.random.default_rng(0), random.Random(0).getstate(), torch.get_rng_state()),
        "hyper_parameters": AttributeDict(loss=functools.partial(max, 1), root=os.getcwd, head=layer),
        "history": (collections.deque([1.0]), collections.defaultdict(list, a=[1]), {1, 2}, b"\xff", np.arange(3)),
        "callbacks": {AttributeDict: datetime.date(2020, 1, 2), Stage.THINGS: torch.ones(1, dtype=torch.complex64)},
    }
    found["hyper_parameters"]["itself"] = found["hyper_parameters"]
    return found


def prefixed(prefix, state):
    return {prefix + key: tensor for key, tensor in state.items()}


def zeros(state):
    return {key: torch.zeros(()).expand(tensor.shape) for key, tensor in state.items()}


def numbered(shapes):
    """Tensors that differ from each other, and take no space."""
    return {key: torch.tensor(k + 1.0).expand(shape) for k, (key, shape) in enumerate(shapes.items())}


OF_RAFT = {
    "torchvision": lambda state: {"model": state},
    "DataParallel": lambda state: {"state_dict": prefixed("module.", state)},
    "compiled": lambda state: {"net": prefixed("_orig_mod.module.", state)},
    "compiled parts": lambda state: {"model": {key.replace(".", "._orig_mod.", 1): of for key, of in state.items()}},
    "Lightning": lambda state: {"state_dict": prefixed("model.raft.", state) | {"loss.weight": torch.ones(1)}},
    "moving average": lambda state: {"ema": zeros(state), "model": state},
}


@pytest.mark.slow_repeats
@pytest.mark.parametrize("script", OF_RAFT)
@pytest.mark.parametrize("protocol", [2, 5])
def test_raft_is_found_in_a_checkpoint(script, protocol, tmp_path):
    state = numbered(raft.expected_shapes(small=True))
    torch.save(clutter() | OF_RAFT[script](state), path := tmp_path / "tuned.pth", pickle_protocol=protocol)
    torch.testing.assert_close(raft.load_weights(path), (state, True))
    assert all(weights.all() for weights in load_encoder(path).parameters())


def of_dino(state):
    head = {"head.mlp.0.weight": torch.ones(2)}
    student = prefixed("module.backbone.", zeros(state)) | prefixed("module.", head)
    return {"student": student, "teacher": prefixed("backbone.", state) | head, "dino_loss": {"center": torch.ones(2)}}


def of_dinov2(state):
    chunked = {key.replace("blocks.", "blocks.0."): tensor for key, tensor in state.items()}
    chunked["mask_token"] = torch.ones(1, 384)
    return {"model": prefixed("student.backbone.", zeros(chunked)) | prefixed("teacher.backbone.", chunked)}


def of_lightning(state):
    return {"state_dict": prefixed("student_backbone.", zeros(state)) | prefixed("teacher_backbone._orig_mod.", state)}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("model", "side", "script"),
    [("dino-vits16", 14, of_dino), ("dinov2-vits14", 16, of_dinov2), ("dino-vits16", 8, of_lightning)],
)
def test_the_teacher_of_dino_is_found_in_a_checkpoint(model, side, script, tmp_path):
    state = numbered(expected_shapes(model, authors=True, side=side))
    torch.save(clutter() | script(state), path := tmp_path / "checkpoint.pth")
    found = load_vit(path, model)
    torch.testing.assert_close(found, state)
    assert found["pos_embed"].shape == (1, 1 + side**2, 384)
    assert position_table(found["pos_embed"], model, (3, 5)).shape == (1, 16, 384)


def test_a_module_that_a_checkpoint_names_is_not_imported(tmp_path):
    path = tmp_path / "model.pth"
    torch.save({"model": {"a": torch.ones(1)}, "b": enum.Enum}, path, _use_new_zipfile_serialization=False)
    path.write_bytes(path.read_bytes().replace(b"cenum\nEnum", b"cthis\nEnum"))
    assert list(load_tensors(path)) == ["a"]
    assert "this" not in sys.modules


def test_a_pickled_network_is_not_called_damaged(tmp_path):
    torch.save({"model": torch.nn.Linear(2, 2)}, path := tmp_path / "model.pth")
    with pytest.raises(AssetError, match=r"does not contain named tensors.*state_dict"):
        raft.load_weights(path)
