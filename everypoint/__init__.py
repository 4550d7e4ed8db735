"""everypoint: track every point in a folder of videos.

``everypoint.track("clip.mp4", [(0, 320, 240)])`` returns tracks as arrays; see :mod:`everypoint.api`.

The folders follow the pipeline: config, base, data, correspondences, evaluate, trackers, motion, applications,
dataset, pipeline, pips_training and interfaces. Each imports only from those before it, and its ``__init__.py`` is a
guide.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from everypoint.api import (
        Clip,
        Dense,
        Geometry,
        Tracks,
        load_dense,
        load_geometry,
        load_tracks,
        open_clip,
        reconstruct,
        segment,
        track,
    )
    from everypoint.applications.propagate.result import Propagated
    from everypoint.applications.segmentation.objects import Objects
    from everypoint.base.artifacts.points import Corrections
    from everypoint.data.video.sources.listed_clip import ListedClip
    from everypoint.dataset.dataset import Dataset, open_dataset
    from everypoint.fitted import Model, fit, load_model
    from everypoint.matches import MatchedPoints, Matches, Outcomes, load_matches
    from everypoint.motion.training.plugin_batch import TrainingBatch, TrainingRays
    from everypoint.motion.training.video import TrainingVideo
    from everypoint.pipeline.plan.lists.selection import list_clips
    from everypoint.stream import Positions, Stream

__version__ = "0.10.0"
__all__ = [
    "Clip",
    "Corrections",
    "Dataset",
    "Dense",
    "Geometry",
    "ListedClip",
    "MatchedPoints",
    "Matches",
    "Model",
    "Objects",
    "Outcomes",
    "Positions",
    "Propagated",
    "Stream",
    "Tracks",
    "TrainingBatch",
    "TrainingRays",
    "TrainingVideo",
    "fit",
    "list_clips",
    "load_dense",
    "load_geometry",
    "load_matches",
    "load_model",
    "load_tracks",
    "open_clip",
    "open_dataset",
    "reconstruct",
    "segment",
    "track",
]
_MODULES = {  # of the names that api.py does not load
    "Corrections": "base.artifacts.points",
    "Dataset": "dataset.dataset",
    "ListedClip": "data.video.sources.listed_clip",
    "MatchedPoints": "matches",
    "Matches": "matches",
    "Model": "fitted",
    "Outcomes": "matches",
    "Objects": "applications.segmentation.objects",
    "Propagated": "applications.propagate.result",
    "TrainingBatch": "motion.training.plugin_batch",
    "TrainingRays": "motion.training.plugin_batch",
    "TrainingVideo": "motion.training.video",
    "Positions": "stream",
    "Stream": "stream",
    "fit": "fitted",
    "list_clips": "pipeline.plan.lists.selection",
    "load_matches": "matches",
    "load_model": "fitted",
    "open_dataset": "dataset.dataset",
}


def __getattr__(name: str) -> Any:
    """Import the interface when it is first used, so that ``import everypoint`` stays quick."""
    if name in __all__:
        module = _MODULES.get(name, "api")
        return getattr(importlib.import_module(f"everypoint.{module}"), name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
