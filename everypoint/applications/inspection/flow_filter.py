"""Runs the filter again on some pixels of one pair, because the stages do not store why they have rejected a flow."""

from pathlib import Path
from typing import Any

import numpy as np
import torch
from pydantic import ValidationError

from everypoint.applications.inspection.fit_files import StageResult, frames_folder
from everypoint.applications.inspection.outcomes import Outcome, first_that_holds
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.flows import FlowStore
from everypoint.base.artifacts.video import load_frames
from everypoint.config.matches import MatchOptions
from everypoint.correspondences.filter.chain import chained_pairs
from everypoint.correspondences.filter.video import MatchVideo
from everypoint.errors import ArtifactError
from everypoint.geometry import inside_index, nearest_cells, small_size
from everypoint.supervision.depth.prior import mask_path

GRID_SIDE = 160  # pixels along the longer side of a frame that are classified, at most


class FlowFilter:
    """The filter of a result of the stage ``matches`` or ``filter``, with the ``thresholds`` that this has recorded.

    No hash is verified, since that would read gigabytes. Raises :class:`ArtifactError` if an input is gone.
    """

    def __init__(self, result: StageResult, thresholds: dict[str, Any]) -> None:
        options = _options(thresholds, result.folder)
        self.store = FlowStore(result.flow_parts(), verify=False)
        features, depth = result.file("features", "features.npy"), result.file("depth", "depth.npy")
        self._video = MatchVideo(
            self.store,
            None if features is None else atomic.load_npy(features, mmap=True),
            options,
            images=load_frames(frames_folder(result.video), verify=False) if options.chain else None,
            depth_mask=None if depth is None else atomic.load_npy(mask_path(depth), mmap=True),
        )

    def has(self, i: int, j: int) -> bool:
        """Whether there are flows in both directions, without which a pair cannot be checked."""
        return self.store.has(i, j) and self.store.has(j, i)

    def on_grid(self, i: int, j: int) -> np.ndarray:
        """The outcomes str [h, w] at the centres of cells that tile frame i."""
        size = self.store.size
        rows, columns = map(nearest_cells, size, small_size(size, GRID_SIDE))
        return self.at(i, j, np.stack(np.meshgrid(columns, rows), axis=-1))

    def at(self, i: int, j: int, xy: np.ndarray) -> np.ndarray:
        """The outcomes str [...] at the pixels of frame i that are nearest to index points [..., 2]."""
        video, (height, width) = self._video, self.store.size
        x, y = np.rint(xy).reshape(-1, 2).clip(0, (width - 1, height - 1)).astype(np.int64).T
        chosen = torch.from_numpy(y * width + x)
        direct = video.classes(i, j, chosen)
        is_direct = direct.cycle | direct.occluded
        is_chained = torch.zeros_like(is_direct)
        if video.options.chain and abs(i - j) > 1 and not is_direct.all():
            ((_, chained),) = chained_pairs(video, i, [j], chosen[~is_direct])
            is_chained[~is_direct] = chained.cycle
        conditions = {
            Outcome.DEPTH: (is_direct | is_chained) & ~video.kept(i)[chosen],
            Outcome.KEPT: direct.cycle,
            Outcome.OCCLUDED: direct.occluded,
            Outcome.CHAINED: is_chained,
            Outcome.LEAVES: ~inside_index(direct.target, height, width),
            Outcome.APPEARANCE: direct.vetoed,
        }
        found = first_that_holds({outcome: mask.numpy() for outcome, mask in conditions.items()}, Outcome.CYCLE)
        return found.reshape(xy.shape[:-1])


def recorded_options(result: StageResult) -> dict[str, Any]:
    """The options in the ``filter.json`` of a result."""
    content = atomic.read_json(path := result.folder / "filter.json")
    if not (isinstance(content, dict) and isinstance(options := content.get("options"), dict)):
        raise ArtifactError(f"{path} is damaged")
    return options


def _options(thresholds: dict[str, Any], folder: Path) -> MatchOptions:
    known = {name: value for name, value in thresholds.items() if name in MatchOptions.model_fields}
    try:
        return MatchOptions.model_validate(known)
    except ValidationError as error:
        raise ArtifactError(f"{folder / 'filter.json'} has options that this release does not know") from error
