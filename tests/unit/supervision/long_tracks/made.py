"""Exact long tracks of flat things that slide over each other, and small models of them."""

import cv2
import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.config.load import deep_merge
from everypoint.config.presets import load_preset
from everypoint.geometry import inside_index
from everypoint.motion.fit import prepare

SIZE, FRAMES = (64, 96), 10
BACKGROUND = (-999, -999, 9999, 9999, -1.0, 0.5)  # left, top, width, height in frame 0; px per frame
SQUARE = (14, 18, 26, 26, 4.0, 0.0)
PLANES = {"plane_resolutions": (4, 16), "plane_channels": 8}
NVP = {"nvp": {"blocks": 3, "hidden": 24, "code_features": 8}}
FIELD = {"hidden": 24, "layers": 2, "samples": 8}
KINDS = {  # a preset for every kind of model, and what makes it small
    "motion-model": {"model": {"side": 17, "sampler": {"batch": 512}}},
    "cadex-fast": {"model": PLANES | {"blocks": 3, "sampler": {"pairs": 4}}},
    "omnimotion-fast": {"model": NVP | {"field": FIELD, "sampler": {"pairs": 4, "points": 16}}},
    "omnimotion-depth": {"model": NVP | {"sampler": {"points": 64}}, "optimize": {"learning_rate": 3e-3}},
}


def shown(xy, t, layers):
    """The number of the layer that frames show at points; later layers are in front."""
    top = np.zeros(xy.shape[:-1], int)
    for k, (left, up, width, height, *velocity) in enumerate(layers):
        x, y = np.moveaxis(xy - np.multiply.outer(t, velocity), -1, 0)
        top[(x >= left) & (x < left + width) & (y >= up) & (y < up + height)] = k
    return top


def truth(queries, layers=(BACKGROUND, SQUARE), frames=FRAMES):
    """Index points [N, T, 2], visibility [N, T] and layer [N] of queries [N, 3]."""
    layer, times = shown(queries[:, 1:], queries[:, 0], layers), np.arange(frames)
    xy = queries[:, None, 1:] + (times - queries[:, :1])[..., None] * np.array(layers)[layer, None, 4:]
    return np.float32(xy), (shown(xy, times, layers) == layer[:, None]) & inside_index(xy, *SIZE), layer


def random_queries(count, frames=FRAMES, seed=0):
    random = np.random.default_rng(seed)
    return np.float32(np.column_stack([random.integers(frames, size=count), random.random((count, 2)) * (95, 63)]))


def exact_tracks(layers=(BACKGROUND, SQUARE), frames=FRAMES, count=2500):
    """Their features tell the layers apart, and nothing else."""
    xy, visible, _ = truth(random_queries(count, frames), layers, frames)
    cells = np.stack(np.meshgrid(np.arange(0.5, SIZE[1], 2), np.arange(0.5, SIZE[0], 2)), -1)
    appearance = 127 * np.eye(4, dtype=np.int8)[np.stack([shown(cells, t, layers) for t in range(frames)])]
    return LongTracks(xy, visible, np.zeros(count, np.int64), appearance, SIZE)


def images(layers=(BACKGROUND, SQUARE), frames=FRAMES):
    """The same world as frames uint8 [T, H, W, 3]."""
    noise = np.random.default_rng(0).normal(size=(len(layers), 256, 256, 3))
    textures = [np.uint8(np.clip(128 + 330 * cv2.GaussianBlur(of, (0, 0), 1.5), 0, 255)) for of in noise]
    pixels, found = np.stack(np.meshgrid(np.arange(SIZE[1]), np.arange(SIZE[0])), -1), []
    for t in range(frames):
        layer = shown(pixels, t, layers)
        there = np.float32(pixels - t * np.array(layers)[layer][..., 4:]) % 256
        drawn = [cv2.remap(of, there, None, cv2.INTER_LINEAR, borderMode=cv2.BORDER_WRAP) for of in textures]
        found.append(np.choose(layer[..., None], drawn))
    return np.stack(found)


def small(name, steps=20, **changes):
    """The overrides of a small preset that learns from long tracks, without weights."""
    common = {"flow": {"kind": "dis", "quality": "ultrafast", "gaps": [1, 2, 4]}, "features": None, "depth": None}
    common |= {"long_tracks": {"per_frame": 100}, "optimize": {"steps": steps, "tensorboard": False}}
    return deep_merge(deep_merge(KINDS[name], common), changes)


def trainer(name, device="cpu", steps=20, tracks=None, prior=None, **changes):
    tracks = tracks or exact_tracks()
    preset = load_preset(name, {name: small(name, steps, **changes)})
    return prepare(tracks, preset, device, 0, images(frames=tracks.frames), prior)


def trained(name, steps, **changes):
    made = trainer(name, steps=steps, **changes)
    for step in range(made.options.steps):
        made.step(step)
    made.write_depth_maps()
    return made.model
