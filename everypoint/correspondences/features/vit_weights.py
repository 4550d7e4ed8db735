"""The published vision transformers of DINO and DINOv2, and their weight files.

Files have the authors' keys (``.pth``), or those of timm or transformers (``.safetensors``). The authors' and timm's
agree for networks without registers. With registers, timm has already added the position of the class token to the
token, and stores only the positions of the patches.
"""

from __future__ import annotations

import logging
import math
import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.artifacts.weights import check_fit, load_tensors, rename_keys
from everypoint.base.networks.empty import without_values
from everypoint.base.networks.raft_encoder import shapes_of
from everypoint.data.assets.fetch import is_offline, locate
from everypoint.errors import AssetError

logger = logging.getLogger(__name__)

MLP_RATIO = 4
IMAGENET_MEAN = (0.485, 0.456, 0.406)
IMAGENET_STD = (0.229, 0.224, 0.225)
DINO_STD = (0.228, 0.224, 0.225)  # as in the authors' script for video, which OmniMotion follows
HUB_FILE = "model.safetensors"
_TRANSFORMERS = (  # patterns in transformers' keys, and the authors' names
    (r"^embeddings\.position_embeddings$", "pos_embed"),
    (r"^embeddings\.patch_embeddings\.projection\.", "patch_embed.proj."),
    (r"^embeddings\.", ""),
    (r"^encoder\.layer\.", "blocks."),
    (r"\.attention\.attention\.", ".attn."),
    (r"\.attention\.output\.dense\.", ".attn.proj."),
    (r"\.layer_scale([12])\.lambda1$", r".ls\1.gamma"),
    (r"^layernorm\.", "norm."),
)


@dataclass(frozen=True)
class Architecture:
    """One published network: 12 pre-norm blocks with heads of 64 channels (Caron et al. 2021, Oquab et al. 2023)."""

    timm: str  # name in timm, with the tag of the weights
    patch: int  # side of a patch in pixels
    side: int  # patches per side of the training images, and so of the table of positions
    width: int = 384
    registers: int = 0
    std: tuple[float, float, float] = IMAGENET_STD
    short_side: int = 420  # default of OmniMotion's rule, in pixels

    @property
    def group(self) -> int:
        """With OmniMotion's rule, the longer side is a multiple of this: 64 pixels, or 56 with patches of 14."""
        return 64 // self.patch * self.patch

    @property
    def prefix(self) -> int:
        """Number of tokens before those of the patches: the class token and the registers."""
        return 1 + self.registers


_DINO = {"std": DINO_STD, "short_side": 480}
ARCHITECTURES = {
    "dino-vits16": Architecture("vit_small_patch16_224.dino", patch=16, side=14, **_DINO),
    "dino-vits8": Architecture("vit_small_patch8_224.dino", patch=8, side=28, **_DINO),
    "dinov2-vits14": Architecture("vit_small_patch14_dinov2.lvd142m", patch=14, side=37),
    "dinov2-vits14-reg": Architecture("vit_small_patch14_reg4_dinov2.lvd142m", patch=14, side=37, registers=4),
    "dinov2-vitb14": Architecture("vit_base_patch14_dinov2.lvd142m", patch=14, side=37, width=768),
    "dinov2-vitb14-reg": Architecture(
        "vit_base_patch14_reg4_dinov2.lvd142m", patch=14, side=37, width=768, registers=4
    ),
}


def empty_network(model: str, size: tuple[int, int] | None = None) -> nn.Module:
    """The timm network without weights, for images of ``size`` (H, W); by default for those of its training."""
    import timm  # takes seconds

    name = ARCHITECTURES[model].timm
    return without_values(
        lambda: timm.create_model(name, pretrained=False, num_classes=0, img_size=size, weight_init="skip")
    )


def expected_shapes(model: str, *, authors: bool, side: int = 0) -> dict[str, tuple[int, ...]]:
    """Keys and shapes of a model's weights, in the authors' format (without DINOv2's ``mask_token``) or in timm's.

    ``side`` is that of the table of positions, if the training images had another size than the published ones.
    """
    net = ARCHITECTURES[model]
    side = side or net.side
    shapes = shapes_of(empty_network(model, (side * net.patch, side * net.patch)))
    if authors and net.registers:
        shapes["register_tokens"] = shapes.pop("reg_token")
        shapes["pos_embed"] = (1, 1 + side**2, net.width)
    return shapes


def load_vit(path: str | os.PathLike[str], model: str) -> dict[str, Tensor]:
    """Read a weight file in either format; returns float32 tensors in timm's format, with the original positions.

    Raises :class:`AssetError` if the file is unreadable or does not fit ``model``. If it fits another known model, the
    error names it.
    """
    state = load_backbone(path)
    authors, side = "register_tokens" in state, table_side(state.get("pos_embed"))
    try:
        check_fit(state, expected_shapes(model, authors=authors, side=side), str(path), model)
    except AssetError as error:
        shapes = {key: tuple(tensor.shape) for key, tensor in state.items()}
        others = [other for other in ARCHITECTURES if shapes == expected_shapes(other, authors=authors, side=side)]
        cure = f"set features.model to {others[0]}, whose weights these are" if others else error.cure
        raise AssetError(error.what, error.why, cure) from error
    if authors:
        table = state["pos_embed"]
        state["cls_token"] = state["cls_token"] + table[:, :1]
        state["pos_embed"] = table[:, 1:]
        state["reg_token"] = state.pop("register_tokens")
    return state


def load_backbone(path: str | os.PathLike[str]) -> dict[str, Tensor]:
    """The weights of the network in a file, without the heads and the mask token that only its training needs."""
    state = load_tensors(path, r"(?:embeddings\.)?cls_token")
    if "embeddings.cls_token" in state:
        state = _from_transformers(state)
    state = rename_keys(state, [(r"^blocks\.\d+\.(\d+)\.", r"blocks.\1.")])  # DINOv2 trains its blocks in chunks
    return {key: tensor for key, tensor in state.items() if not key.startswith(("mask_token", "head."))}


def _from_transformers(state: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """The authors' keys for those of a DINOv2 of transformers, which splits the attention's first layer in three."""
    renamed = rename_keys(state, _TRANSFORMERS)
    for key in [key for key in renamed if ".query." in key]:
        parts = (renamed.pop(key.replace("query", part)) for part in ("query", "key", "value"))
        renamed[key.replace("query", "qkv")] = torch.cat(list(parts))
    return renamed


def table_side(table: Tensor | None) -> int:
    """The patches per side in a table of positions [1, side^2 (+ 1), C]; 0 for anything else."""
    return math.isqrt(table.shape[1]) if table is not None and table.ndim == 3 else 0


def position_table(table: Tensor, model: str, grid: tuple[int, int]) -> Tensor:
    """Resize the table of positions [1, side^2 (+ 1), C] to a grid of (h, w) patches: [1, h w (+ 1), C].

    This follows the authors' code. Networks without registers use bicubic interpolation by the factor (h + 0.1) / side
    and no antialiasing; those with registers use the exact size and antialiasing. timm does the latter for all of them,
    which shifts positions by up to 0.1 patches and blurs small tables.
    """
    side = table_side(table)
    if grid == (side, side):
        return table
    prefix, cells = table[:, : -(side**2)], table[:, -(side**2) :]
    cells = cells.reshape(1, side, side, -1).permute(0, 3, 1, 2)
    if ARCHITECTURES[model].registers:
        cells = F.interpolate(cells, size=grid, mode="bicubic", antialias=True)
    else:
        factors = tuple((patches + 0.1) / side for patches in grid)
        cells = F.interpolate(cells, scale_factor=factors, mode="bicubic")
    return torch.cat([prefix, cells.permute(0, 2, 3, 1).flatten(1, 2)], dim=1)


def weight_file(weights: str, model: str) -> Path:
    """The file for the option ``features.weights``: a path, an asset's name, ``timm`` or ``timm@REVISION``.

    A local file called timm must be written ``./timm``. Raises :class:`AssetError` if the weights are not available.
    """
    source, _, revision = weights.partition("@")
    if source == "timm":
        return _hub_file(ARCHITECTURES[model].timm, revision or None)
    return locate(weights)


def _hub_file(name: str, revision: str | None) -> Path:
    """Download a model's weights through the hub's own client and cache; a revision is a commit, tag or branch."""
    import huggingface_hub as hub

    label = f"{name} of timm's hub" + (f" at revision {revision}" if revision else "")
    offline = is_offline() or hub.is_offline_mode()
    try:
        path = Path(hub.hf_hub_download(f"timm/{name}", HUB_FILE, revision=revision, local_files_only=offline))
    except hub.errors.LocalEntryNotFoundError as error:
        why = "it is not in the cache, and downloads are disabled" if offline else "the hub cannot be reached"
        cure = "run once with a network connection, or set features.weights to a weight file"
        raise AssetError(f"{label} is not available", why, cure) from error
    except Exception as error:  # the client and its network library raise many kinds
        reason = " ".join(str(error).split()).split(". ")[0] or type(error).__name__
        raise AssetError(f"{label} is not available", reason, "check the revision and the network") from error
    commit = path.parent.name  # the cache has snapshots/<commit>/<file>
    logger.info("%s: commit %s, licence Apache-2.0; set `weights: timm@%s` to keep this version", label, commit, commit)
    return path
