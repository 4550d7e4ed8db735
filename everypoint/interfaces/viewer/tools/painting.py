"""Carries a layer through the video as the workflow does, after fitting a model if there is none."""

import shutil
from pathlib import Path
from typing import Any, cast

import numpy as np

from everypoint.applications.propagate.annotations import Annotations, PlacedLayer
from everypoint.applications.propagate.layers import Layer
from everypoint.applications.propagate.result import Propagated
from everypoint.applications.segmentation.objects import Objects
from everypoint.config.presets import load_preset
from everypoint.interfaces.viewer.kept import Kept
from everypoint.interfaces.viewer.tasks import step
from everypoint.motion.files import save_model
from everypoint.pipeline.clip.clip import Clip
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.models import open_model
from everypoint.pipeline.plan import in_process


def clip_with_model(footage: Footage, name: str, path: Path, kept: Kept, objects: Objects | None) -> Clip:
    """The clip of the model at ``path``. With a cache, an interrupted fit continues, and a finished one is kept."""
    if not path.is_file():
        preset = cast(Any, load_preset(name, footage.config.overrides))
        with step("Fitting a motion model, which takes minutes"):
            clip = in_process.fit(footage, name, preset, objects, kept.folder / "fit" if kept.flows else None)
        kept.write(lambda: save_model(path, clip.model))
        if not path.is_file():
            return clip
        shutil.rmtree(kept.folder / "fit", ignore_errors=True)
    return Clip.of_model(footage, open_model(path, footage.config.device))


def carried(clip: Clip, layer: Layer, image: np.ndarray, objects: Objects | None) -> Propagated:
    """A layer in all frames, from its ``image`` of the frame's size."""
    t = clip.meta.used_range.index(layer.frame)
    given = Annotations({t: image}, paint=True, layers=[PlacedLayer(t, image, layer.changes)])
    return clip.carry(given, clip.footage.config.paint, objects)
