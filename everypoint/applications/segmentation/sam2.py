"""SAM 2.1 (Ravi et al., 2024), one image at a time. The network is that of transformers.

Its video session keeps every frame and shows only the best of three masks. So we call the network's parts, and the
caller holds the few memories that it needs.
"""

import functools
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.weights import check_fit, load_tensors
from everypoint.base.networks.empty import without_values
from everypoint.base.networks.reuse import reused
from everypoint.base.numerics.precision import dtype_for
from everypoint.base.numerics.reproducible import full_precision, replace_linear, replace_pointwise
from everypoint.config.applications.segmentation import Segmentation
from everypoint.correspondences.features.resnet import DEVIATION, MEAN
from everypoint.correspondences.flow.warps import resized
from everypoint.data.assets.pretrained import Pretrained
from everypoint.errors import require

USER = "segmenting objects"
RECENT, POINTERS = 3, 15  # earlier key frames whose features, and whose object pointers, the network attends to
KEPT = 8  # prompted images whose features stay in memory
ENCODER = (  # what config.json may change: it tells the sizes of SAM 2.1 apart
    *("hidden_size", "num_attention_heads", "blocks_per_stage", "embed_dim_per_stage", "global_attention_blocks"),
    *("num_attention_heads_per_stage", "window_size_per_stage", "window_positional_embedding_background_size"),
)


class Features(NamedTuple):
    """An encoded image."""

    maps: list[Tensor]  # [1, C, h, w] at 1/4, 1/8 and 1/16
    positions: Tensor  # [h * w, 1, C], of the last one


class Answer(NamedTuple):
    """One mask that the network proposes."""

    logits: np.ndarray  # float32 [S / 4, S / 4], positive on the object
    quality: float  # its predicted intersection over union
    present: bool  # whether the object is in the image at all
    token: Tensor


class Memory(NamedTuple):
    """An image with the object's mask, as later images attend to it."""

    features: Tensor  # [h * w, 1, 64]
    positions: Tensor
    pointer: Tensor  # [1, 256]


class Sam2(Pretrained):
    """The network on its device, loaded on first use."""

    def __init__(self, options: Segmentation, device: torch.device | str = "cpu") -> None:
        super().__init__(options, device)
        self.options, self._kept = options, functools.lru_cache(KEPT)(self._encode)

    @functools.cached_property
    def network(self) -> Any:
        """Raises :class:`MissingPackageError` without transformers, and :class:`AssetError` without weights."""
        return reused((Sam2, self.options.model_dump_json(), self._device), self._loaded)

    def _loaded(self) -> Any:
        transformers = require("transformers", USER)
        state = load_tensors(self.weights)
        config = configuration(self.options.size, self.weights.parent)
        network = without_values(lambda: transformers.Sam2VideoModel(config))
        network.memory_attention = type(network.memory_attention)(config)  # its rotary tables are not in the file
        check_fit(state, {key: tuple(of.shape) for key, of in network.state_dict().items()}, str(self.weights), "SAM 2")
        network.load_state_dict({key: of.clone() for key, of in state.items()}, assign=True)
        replace_linear(network)
        replace_pointwise(network.vision_encoder)
        return network.requires_grad_(False).eval().to(self._device, dtype_for(self.options.precision, self._device))

    def encode(self, image: np.ndarray, *, keep: bool = False) -> Features:
        """The features of an image uint8 [H, W, 3] RGB, stretched to a square. ``keep``: it may come again soon."""
        square = resized(np.ascontiguousarray(image), (self.options.size,) * 2)
        return (self._kept if keep else self._encode)(square.tobytes())

    @torch.no_grad()
    @full_precision()
    def _encode(self, pixels: bytes) -> Features:
        square = (np.frombuffer(pixels, np.uint8).reshape(self.options.size, -1, 3) / 255 - MEAN) / DEVIATION
        found = self.network.get_image_features(self._tensor(square).permute(2, 0, 1)[None], return_dict=True)
        sizes = zip(found.fpn_hidden_states, self.network.backbone_feature_sizes, strict=True)
        maps = [rows.permute(1, 2, 0).unflatten(2, size) for rows, size in sizes]
        return Features(maps, found.fpn_position_encoding[-1])

    @torch.no_grad()
    @full_precision()
    def recall(self, image: Features, prompted: Sequence[Memory], recent: Sequence[Memory] = ()) -> Features:
        """Condition an image's features on the memories of prompted frames and of ``recent`` ones, latest first."""
        net, recent, (*fine, coarse) = self.network, list(recent)[:POINTERS], image.maps
        if not prompted:
            return image._replace(maps=[*fine, coarse + net.no_memory_embedding.view(1, -1, 1, 1)])
        slots = [*((-1, memory) for memory in prompted), *enumerate(recent[:RECENT])]
        ages = [min(len(recent) + 1, POINTERS)] * len(prompted) + list(range(1, len(recent) + 1))
        sines = require("transformers.models.sam2_video.modeling_sam2_video", USER).get_1d_sine_pe
        times = sines(self._tensor(np.divide(ages, POINTERS)).float(), net.hidden_dim).to(coarse.dtype)
        times = net.temporal_positional_encoding_projection_layer(times)[:, None]
        pointers = torch.cat([memory.pointer for memory in (*prompted, *recent)]).view(-1, 1, net.mem_dim)
        places = [memory.positions + net.memory_temporal_positional_encoding[slot] for slot, memory in slots]
        rows = net.memory_attention(
            coarse.flatten(2).permute(2, 0, 1),
            torch.cat([*(memory.features for _, memory in slots), pointers]),
            image.positions,
            torch.cat([*places, times.repeat_interleave(len(pointers) // len(times), 0)]),
            len(pointers),
        )
        return image._replace(maps=[*fine, rows.reshape(-1, net.hidden_dim).T.reshape(coarse.shape)])

    @torch.no_grad()
    @full_precision()
    def decode(self, image: Features, points: np.ndarray | None = None, prior: Any = None) -> list[Answer]:
        """The masks in features of :meth:`recall`: three for at most one click or box, else one.

        Args:
            image: the features.
            points: rows (x, y, label) in widths and heights of the image. Labels: 0 outside, 1 inside, 2 and 3 the
                corners of a box.
            prior: the logits [h, w] of an earlier answer.
        """
        net, size = self.network, self.options.size
        points = np.array([[0, 0, -1]]) if points is None else points
        rows = torch.from_numpy(points[None, None].astype(np.float32)).to(self._device)  # bfloat16 would move clicks
        xy, labels = rows[..., :2] * size - 0.5, rows[..., 2].int()
        if isinstance(prior, np.ndarray):
            prior = self._tensor(resized(prior, (size // 4,) * 2))[None, None]
        sparse, dense = net.prompt_encoder(input_points=xy, input_labels=labels, input_boxes=None, input_masks=prior)
        masks, quality, tokens, present = net.mask_decoder(
            image_embeddings=image.maps[-1],
            image_positional_embeddings=net.get_image_wide_positional_embeddings(),
            sparse_prompt_embeddings=sparse,
            dense_prompt_embeddings=dense,
            multimask_output=int(np.count_nonzero(points[:, 2] != 3)) == 1,
            high_resolution_features=image.maps[:-1],
        )
        each = zip(masks[0, 0].float().cpu().numpy(), quality[0, 0].tolist(), tokens[0, 0], strict=True)
        return [Answer(logits, rating, present.item() > 0, token) for logits, rating, token in each]

    @torch.no_grad()
    @full_precision()
    def remember(self, image: Features, logits: np.ndarray, answer: Answer | None = None) -> Memory:
        """Run the memory encoder on an encoded image and its mask [h, w]: a prompt, unless ``answer`` is set."""
        net, mask = self.network, self._tensor(resized(logits, (self.options.size,) * 2))[None, None]
        mask = mask.sigmoid() if answer else (mask > 0).to(mask.dtype)
        answer = answer or max(self.decode(image, prior=net.mask_downsample(mask)), key=lambda one: one.quality)
        scaled = mask * net.config.sigmoid_scale_for_mem_enc + net.config.sigmoid_bias_for_mem_enc
        features, positions = (of.flatten(2).permute(2, 0, 1) for of in net.memory_encoder(image.maps[-1], scaled))
        pointer = net.object_pointer_proj(answer.token[None]) if answer.present else net.no_object_pointer
        return Memory(features, positions.to(mask.dtype), pointer)

    def _tensor(self, array: np.ndarray) -> Tensor:
        return torch.from_numpy(array.astype(np.float32)).to(self._device, self.network.no_memory_embedding.dtype)


def configuration(size: int, folder: Path) -> Any:
    """The ``Sam2VideoConfig`` for inputs of ``size``: SAM 2.1 tiny, or the encoder in ``folder/config.json``."""
    path, config = folder / "config.json", require("transformers", USER).Sam2VideoConfig
    given = (atomic.read_json(path) if path.is_file() else {}).get("vision_config", {}).get("backbone_config", {})
    encoder = {key: given[key] for key in ENCODER if key in given} | {"model_type": "sam2_hiera_det_model"}
    vision = {"backbone_config": encoder, "backbone_feature_sizes": [[size // k] * 2 for k in (4, 8, 16)]}
    vision["backbone_channel_list"] = encoder.get("embed_dim_per_stage", [96, 192, 384, 768])[::-1]
    sizes = {"image_size": size, "memory_attention_rope_feat_sizes": [size // 16] * 2}
    return config(vision_config=vision, prompt_encoder_config={"image_size": size}, **sizes)
