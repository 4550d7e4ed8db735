"""DINOv2 ViT-S/14 for images of changing sizes.

``vit`` runs the same network through timm, for one size. Importing timm takes as long as five key frames.
"""

from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.base.artifacts.weights import check_fit
from everypoint.base.numerics.precision import dtype_for
from everypoint.base.numerics.reproducible import linear, linear_gelu
from everypoint.base.numerics.transfers import upload
from everypoint.correspondences.features.vit_weights import (
    ARCHITECTURES,
    IMAGENET_MEAN,
    MLP_RATIO,
    load_backbone,
    position_table,
    table_side,
)

MODEL = "dinov2-vits14"
NETWORK = ARCHITECTURES[MODEL]
BLOCKS, HEAD_CHANNELS = 12, 64


def weight_shapes(side: int = NETWORK.side) -> dict[str, tuple[int, ...]]:
    """The keys and shapes of the authors' weights, with ``side`` patches per side in the table of positions."""
    width = NETWORK.width
    layers = {"patch_embed.proj": (width, 3, NETWORK.patch, NETWORK.patch), "norm": (width,)}
    shapes: dict[str, tuple[int, ...]] = {"cls_token": (1, 1, width), "pos_embed": (1, 1 + side**2, width)}
    for block in (f"blocks.{number}" for number in range(BLOCKS)):
        layers |= {f"{block}.norm1": (width,), f"{block}.norm2": (width,)}
        layers |= {f"{block}.attn.qkv": (3 * width, width), f"{block}.attn.proj": (width, width)}
        layers |= {f"{block}.mlp.fc1": (MLP_RATIO * width, width), f"{block}.mlp.fc2": (width, MLP_RATIO * width)}
        shapes |= {f"{block}.ls1.gamma": (width,), f"{block}.ls2.gamma": (width,)}
    for name, shape in layers.items():
        shapes |= {f"{name}.weight": shape, f"{name}.bias": shape[:1]}
    return shapes


class Dinov2:
    """The network with the weights of a file. Raises :class:`AssetError` if they are another network's.

    ``precision`` applies to the products of its blocks. Their sums and norms stay in float32.
    """

    def __init__(self, weights: Path, device: torch.device | str, precision: str = "float32") -> None:
        state = load_backbone(weights)
        check_fit(state, weight_shapes(table_side(state.get("pos_embed"))), str(weights), MODEL)
        self._dtype = dtype_for(precision, device)
        self._state = {
            key: tensor.to(
                device, self._dtype if ".attn." in key or ".mlp." in key else torch.float32, non_blocking=True
            )
            for key, tensor in state.items()
        }
        self._colours = torch.tensor([IMAGENET_MEAN, NETWORK.std], dtype=torch.float32, device=device)
        self._device = device

    def __call__(self, image: np.ndarray) -> np.ndarray:
        """The last tokens float32 [h, w, C] of an image uint8 [14 h, 14 w, 3] RGB."""
        mean, deviation = self._colours
        pixels = (upload(np.array(image), self._device) / 255 - mean) / deviation
        h, w = (side // NETWORK.patch for side in image.shape[:2])
        patches = pixels.view(h, NETWORK.patch, w, NETWORK.patch, 3)
        weight, bias = self._layer("patch_embed.proj")
        x = linear(patches.permute(0, 2, 4, 1, 3).reshape(1, h * w, -1), weight.flatten(1), bias)
        x = torch.cat([self._state["cls_token"], x], 1) + position_table(self._state["pos_embed"], MODEL, (h, w))
        for number in range(BLOCKS):
            x = self._block(x, f"blocks.{number}")
        return self._norm(x, "norm")[0, 1:].view(h, w, -1).cpu().numpy()

    def _block(self, x: Tensor, name: str) -> Tensor:
        heads = linear(self._norm(x, f"{name}.norm1").to(self._dtype), *self._layer(f"{name}.attn.qkv"))
        query, key, value = heads.unflatten(2, (3, -1, HEAD_CHANNELS)).permute(2, 0, 3, 1, 4)
        attended = _attention(query, key, value).transpose(1, 2).flatten(2)
        x = x.addcmul(linear(attended, *self._layer(f"{name}.attn.proj")), self._state[f"{name}.ls1.gamma"])
        hidden = linear_gelu(self._norm(x, f"{name}.norm2").to(self._dtype), *self._layer(f"{name}.mlp.fc1"))
        return x.addcmul(linear(hidden, *self._layer(f"{name}.mlp.fc2")), self._state[f"{name}.ls2.gamma"])

    def _norm(self, x: Tensor, name: str) -> Tensor:
        return F.layer_norm(x, x.shape[-1:], *self._layer(name), eps=1e-6)

    def _layer(self, name: str) -> tuple[Tensor, Tensor]:
        return self._state[f"{name}.weight"], self._state[f"{name}.bias"]


def _attention(query: Tensor, key: Tensor, value: Tensor) -> Tensor:
    """Attention of tensors [1, heads, N, C]. In bfloat16 on a CPU, plain products beat the fused kernel."""
    if query.device.type != "cpu" or query.dtype != torch.bfloat16:
        return F.scaled_dot_product_attention(query, key, value)
    heads = zip(query[0] * HEAD_CHANNELS**-0.5, key[0], value[0], strict=True)  # each stays in the processor's cache
    return torch.stack([(q @ k.T).softmax(-1) @ v for q, k, v in heads])[None]
