"""Where the built data has the clips of DAVIS, in the groups that its folders form."""

from pathlib import Path

import numpy as np
from PIL import Image

from benchmarks.common.data_folder import shared_folder
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.pickles import load_arrays_pickle

DATA = shared_folder() / "data"
CLIPS, MORE, ANNOTATIONS = DATA / "davis480", DATA / "davis480_more", DATA / "tapvid_davis32_dev.pkl"
ANNOTATED = 32  # frames of the short clips

TUNING = ("bmx-trees", "camel", "car-roundabout", "dog", "goat", "horsejump-high", "libby", "soapbox")  # in CLIPS
FURTHER = ("motocross-jump", "judo", "bike-packing", "gold-fish", "drift-chicane", "dance-twirl", "india", "kite-surf")
HELD_OUT = ("dance-twirl", "gold-fish", "india", "kite-surf")  # the further clips that also exist in full length
WHOLE_CLIPS = ("bmx-trees", "camel", "india", "judo")  # with TAP-Vid's labels in every frame
ANIMALS = ("camel", "dog", "horsejump-high", "bear", "cows", "dog-agility", "horsejump-low")  # with BADJA's joints


def folder_of(name: str) -> Path:
    """The folder with all frames of a clip, at 480p."""
    if name in TUNING + HELD_OUT:
        return DATA / ("davis480_full" if name in TUNING else "davis480_more_full") / name / "color"
    return DATA / ("whole" if name in WHOLE_CLIPS else "badja") / name / "color"


def short_clip(name: str) -> tuple[Path, dict[str, np.ndarray]]:
    """The folder with the first frames of a clip, and TAP-Vid's ``points`` and ``occluded`` for them."""
    if name in FURTHER:
        return MORE / name / "color", atomic.load_npz(MORE / f"{name}.annotations.npz")
    item = load_arrays_pickle(ANNOTATIONS)[name]
    return CLIPS / name / "color", {key: np.asarray(item[key]) for key in ("points", "occluded")}


def true_masks(name: str) -> np.ndarray:
    """DAVIS's masks [T, H, W], with the objects numbered from 1."""
    masks = np.stack([Image.open(path) for path in sorted((DATA / "davis480_masks" / name).glob("*.png"))])
    return np.minimum(masks, 1) if masks.max() == 255 else masks
