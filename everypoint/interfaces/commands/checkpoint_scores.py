"""A folder of checkpoints scored as by OmniTrackFast's ``run_eval.py``, beside presets and the papers' figures.

That program scales annotations from 256 x 256 to the frames and takes the result for index coordinates. It looks for
points outside the frame before it scales them, so it finds them rightly only in frames of 256 x 256.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint import api
from everypoint.base.artifacts.pickles import load_arrays_pickle
from everypoint.base.numerics.reproducible import full_precision
from everypoint.config.published import PublishedOptions
from everypoint.config.sections import FramesOptions
from everypoint.data.assets.datasets import dataset_path
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.sidecars import read_annotations
from everypoint.data.video.sources.discover import discover
from everypoint.errors import InputError
from everypoint.evaluate.sampling import sample_queries
from everypoint.evaluate.tapvid import SCORED_SIZE, tapvid_metrics, temporal_coherence
from everypoint.geometry import inside_index, scale_raster
from everypoint.motion.imported import read_checkpoint
from everypoint.motion.inference.readout import model_tracks
from everypoint.motion.model import VideoModel
from everypoint.pipeline.jobs.device import torch_device

COLUMNS = {
    "average_jaccard": "AJ",
    "average_pts_within_thresh": "delta_avg",
    "occlusion_accuracy": "OA",
    "temporal_coherence": "TC",
}
PAPERS = {  # Wang et al., ICCV 2023, table 1; Song et al., ECCV 2024
    ("all of DAVIS", "OmniMotion's paper"): (0.517, 0.675, 0.853, 0.74),
    ("all of DAVIS", "CaDeX++'s paper"): (0.594, 0.774, 0.859, 0.68),
    ("all of RGB-Stacking", "OmniMotion's paper"): (0.775, 0.870, 0.935, 0.13),
}
WHOLE = FramesOptions.model_validate({"max_side": None, "on_cut": "ignore"})
Scores = dict[str, float]


class Truth(NamedTuple):
    """Queries with their tracks, in units of 256 x 256."""

    query_points: np.ndarray  # [Q, 3] (t, y, x)
    target_points: np.ndarray  # [Q, T, 2] (x, y)
    occluded: np.ndarray  # bool [Q, T]

    def queries(self, size: tuple[int, int]) -> np.ndarray:
        """(t, x, y) [Q, 3] in frames of ``size``."""
        return np.column_stack([self.query_points[:, 0], scale_raster(self.query_points[:, :0:-1], SCORED_SIZE, size)])

    def scores(self, xy: np.ndarray, visible: np.ndarray) -> Scores:
        """Of tracks [T, Q] in the same units."""
        found = tapvid_metrics(*self, xy.swapaxes(0, 1), ~visible.T, "strided")
        coherence = temporal_coherence(self.target_points, self.occluded, xy.swapaxes(0, 1))
        return {name: float(value) for name, value in found.items()} | {"temporal_coherence": float(coherence)}


class Dataset:
    """OmniTrackFast's folder ``dataset``, or a TAP-Vid data set by its file or name."""

    def __init__(self, name: str) -> None:
        self._path = Path(name) if Path(name).exists() else Path(dataset_path(name))
        files = sorted(self._path.glob("*/annotations/*")) if self._path.is_dir() else []
        self._files = {file.stem: file for file in files if file.suffix in (".pkl", ".npy")}
        self._entries = {} if self._files else {entry.name: entry for entry in discover(None, self._path)}

    def video_of(self, run: Path) -> str:
        """The video of a folder ``NAME`` or ``ANYTHING_NAME``."""
        names = [name for name in (*self._files, *self._entries) if f"_{run.name}".endswith(f"_{name}")]
        if not names:
            raise InputError(f"{self._path} has no annotations for {run}", "its name must end with that of a video")
        return max(names, key=len)

    def read(self, name: str) -> tuple[np.ndarray, Truth]:
        """The frames and the truth of a video."""
        entry = self._entries.get(name) or discover(self._path / name / "color")[0]
        frames, meta = read_frames(entry, WHOLE)
        if name in self._entries:
            points, occluded = read_annotations(entry, meta)
            asked = sample_queries(points * SCORED_SIZE, occluded, "strided")
            return frames, Truth(asked.query_points, asked.gt_tracks, asked.gt_occluded)
        try:
            (known,) = load_arrays_pickle(self._files[name]).values()
            queries, points, occluded = (np.asarray(known[key], float)[0] for key in Truth._fields)
            shape = len(queries), len(frames)
            return frames, Truth(queries.reshape(-1, 3), points.reshape(*shape, 2), occluded.reshape(shape) > 0)
        except (AttributeError, LookupError, TypeError, ValueError) as error:
            why = f"it needs {', '.join(Truth._fields)} for {len(frames)} frames"
            raise InputError(f"{self._files[name]} does not annotate {name}", why) from error


def last_checkpoints(folder: Path) -> list[Path]:
    """Of each folder in ``folder``, the last checkpoint by name."""
    found = {file.parent: file for file in sorted(folder.glob("*/*.pth")) if not file.name.startswith(".")}
    if not found:
        raise InputError(f"{folder} has no checkpoints", cure="put each into a folder that is named after its video")
    return list(found.values())


def evaluate(
    file: Path, dataset: Dataset, options: PublishedOptions, presets: Sequence[str], device: str
) -> Iterator[tuple[str, Scores]]:
    """The scores of one checkpoint, and those of presets on the same queries."""
    frames, truth = dataset.read(name := dataset.video_of(file.parent))
    size = frames.shape[1:3]
    checkpoint = read_checkpoint(file, options, size)
    checkpoint.require_frames(len(frames), name)
    yield from _of_model(checkpoint.model.to(torch_device(device)), truth)
    for preset in presets:
        queries = truth.queries(size).clip(0, [len(frames), *size[::-1]])
        tracks = api.track(frames, queries, preset=preset, device=device, resize=options.size, on_cut="ignore")
        yield preset, truth.scores(scale_raster(tracks.xy, size, SCORED_SIZE), tracks.visible)


def _of_model(model: VideoModel, truth: Truth) -> Iterator[tuple[str, Scores]]:
    with full_precision():
        found = model_tracks(model, truth.queries(size := model.frame_size))
    xy = scale_raster(found.tracks, size, SCORED_SIZE)
    uncovered = found.confidence >= 0.5 * model.discount(found.visible, inside_index(found.tracks, *size))
    yield "checkpoint, as run_eval.py", truth.scores(xy, uncovered & inside_index(xy, *size))
    yield "checkpoint", truth.scores(xy, found.visible)
