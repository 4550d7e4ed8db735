"""A scene with a car of two colours, a mock of SAM 2 that segments by colour, and the real network at a tiny size."""

import functools
import json
from pathlib import Path

import cv2
import numpy as np
from PIL import Image

from everypoint.applications.segmentation.sam2 import Answer, Sam2, configuration
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.applications.segmentation import Segmentation

HEIGHT, WIDTH = 48, 64
BODY, DOOR, BALL = 1, 2, 3  # the channel, from 1, that is brightest on each


def scene(lefts, hidden=()):
    """Frames, and their parts [T, H, W]: a car of 16 x 12 px at these places, and a still ball."""
    noise = np.random.default_rng(0).integers(0, 256, (2, HEIGHT, WIDTH), np.uint8)
    back, skin = (cv2.normalize(cv2.GaussianBlur(one, (0, 0), 1), None, 0, 90, cv2.NORM_MINMAX) for one in noise)
    grey, parts = np.stack([back + 20] * len(lefts)), np.zeros((len(lefts), HEIGHT, WIDTH), np.uint8)
    parts[:, 36:44, 8:16] = BALL
    for t, left in enumerate(lefts):
        if t not in hidden:
            grey[t, 12:24, left : left + 16] = skin[:12, :16] + 60
            parts[t, 12:24, left : left + 16] = np.where(np.arange(16) < 10, BODY, DOOR)
    return grey[..., None] + np.uint8(100) * (parts[..., None] == [BODY, DOOR, BALL]), parts


def saved(folder, images):
    folder.mkdir()
    for t, image in enumerate(images):
        Image.fromarray(image).save(folder / f"{t:03d}.png")
    return folder


def car(parts):
    return (parts == BODY) | (parts == DOOR)


def meta_of(frames, **more):
    return VideoMeta("clip", "", "", 25.0, len(frames), *frames.shape[1:3] * 2, **more)


def overlap(a, b):
    return (a & b).sum() / (a | b).sum() if (a | b).any() else 1.0


class ByColour:
    """Has the interface of ``Sam2``. While it follows an object, the answers that ``drop`` lack the door."""

    network, drop = None, ()

    def __init__(self, options=None, device="cpu"):
        self.options, self.encoded = options or Segmentation(), []

    def encode(self, image, keep=False):
        self.encoded.append(image.shape[:2])
        return np.where(np.ptp(image, axis=-1) > 50, image.argmax(-1) + 1, 0)

    def recall(self, image, prompted, recent=()):
        return image, set().union(*prompted)

    def remember(self, image, logits, answer=None):
        return set(image[logits > 0]) - {0}

    def decode(self, image, points=None, prior=None):
        parts, known = image
        if points is None:
            return [
                _answer(np.isin(parts, [*known - ({DOOR} if k in self.drop else set())]), 1 - k / 3) for k in range(3)
            ]
        x, y = np.minimum(points[:, :2] * parts.shape[::-1], np.subtract(parts.shape[::-1], 1)).astype(int).T
        known = known | set(parts[y, x][points[:, 2] == 1]) | set(() if prior is None else parts[prior > 0])
        known |= set(parts[y[0] : y[1], x[0] : x[1]].ravel()) if points[0, 2] == 2 else set()
        mask = np.isin(parts, [*known - {0} - set(parts[y, x][points[:, 2] == 0])])
        if len(points) > 1 or image[1]:
            return [_answer(mask, 1)]
        whole = car(parts) if known & {BODY, DOOR} else mask
        return [_answer(mask, 0.9), _answer(mask & (np.arange(len(mask)) == y[0])[:, None], 0.5), _answer(whole, 0.2)]


def _answer(mask, quality):
    return Answer(np.float32(12 * mask - 6), quality, bool(mask.any()), None)


@functools.cache
def tiny_weights(folder: Path) -> dict:
    """The options of a SAM 2 with random weights and a few channels in its encoder, which always sees its object."""
    import safetensors.torch
    import torch
    from transformers import Sam2VideoModel

    encoder = {"hidden_size": 8, "embed_dim_per_stage": [8, 16, 32, 64], "blocks_per_stage": [1, 1, 2, 1]}
    folder.mkdir()
    (folder / "config.json").write_text(json.dumps({"vision_config": {"backbone_config": encoder}}))
    with torch.device("meta"):
        shapes = Sam2VideoModel(configuration(64, folder)).state_dict()
    draw = torch.Generator().manual_seed(0)
    state = {key: torch.randn(of.shape, generator=draw) / of.shape[1:].numel() ** 0.5 for key, of in shapes.items()}
    state = {key: of / 10 + key.endswith("weight") if of.ndim == 1 else of for key, of in state.items()}
    state["memory_temporal_positional_encoding"] *= 8
    state["mask_decoder.pred_obj_score_head.proj_out.bias"] += 100
    safetensors.torch.save_file(state, folder / "model.safetensors")
    return {"weights": str(folder), "size": 64, "precision": "float32"}


def tiny(tmp_path_factory, device="cpu", **options) -> Sam2:
    return Sam2(Segmentation(**tiny_weights(tmp_path_factory.getbasetemp() / "sam2") | options), device)
