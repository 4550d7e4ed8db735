"""Colour augmentation of a clip: one random draw of albumentations' transforms, replayed on every frame.

The chain is that of PIPs++, with the defaults of albumentations 1.3 written out where version 2 has others.
"""

from __future__ import annotations

import functools
import os
import random
import sys
import warnings
from collections.abc import Sequence
from types import ModuleType
from typing import Any

import numpy as np

from everypoint.errors import require

NOISE_VARIANCE = (10.0, 50.0)  # in squared grey values, the default of albumentations 1.3


def augment_colours(frames: Sequence[np.ndarray], rng: np.random.Generator) -> list[np.ndarray]:
    """Apply one random draw of the transforms to all frames, uint8 [H, W, 3] RGB. One draw in five changes nothing.

    Raises :class:`MissingPackageError` if albumentations is not installed.
    """
    chain = _chain()
    seed = int(rng.integers(2**31))
    # All transforms share one pair of generators. set_random_seed would give each its own one from the same seed, and
    # all transforms with p = 0.5 would then be applied together or not at all.
    chain.set_random_state(np.random.default_rng(seed), random.Random(seed))
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # a replay passes every recorded name to every transform
        first = chain(image=frames[0])
        if len(frames) == 1:
            return [first["image"]]
        rest = chain.replay(first["replay"], images=np.stack(frames[1:]))["images"]
    return [first["image"], *rest]


def albumentations() -> ModuleType:
    """Import the package, without its check for newer versions on the network."""
    os.environ["NO_ALBUMENTATIONS_UPDATE"] = "1"
    # This optional part would import torch, which costs each export job seconds and memory.
    unused = "albumentations.pytorch"
    blocked = sys.modules.setdefault(unused, None) is None
    try:
        return require("albumentations", "the augmentation of clips")
    finally:
        if blocked:
            del sys.modules[unused]


@functools.cache
def _chain() -> Any:
    library = albumentations()
    return library.ReplayCompose(_transforms(library), p=0.8)


def _transforms(A: ModuleType) -> list[Any]:
    noise = tuple(value**0.5 / 255 for value in NOISE_VARIANCE)
    blurs = [A.MotionBlur(blur_limit=7, p=0.2), A.MedianBlur(blur_limit=3, p=0.1), A.Blur(blur_limit=3, p=0.1)]
    return [
        A.GaussNoise(p=0.2, std_range=noise),
        A.OneOf(blurs, p=0.2),
        A.OneOf([A.CLAHE(clip_limit=2), A.Sharpen(), A.Emboss()], p=0.2),
        A.RGBShift(p=0.5),
        A.RandomBrightnessContrast(p=0.5),
        A.RandomGamma(p=0.5),
        A.HueSaturationValue(p=0.3),
        A.ImageCompression(p=0.3, quality_range=(50, 100)),
    ]
