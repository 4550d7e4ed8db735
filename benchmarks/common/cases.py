"""Videos in memory with queries and their true tracks: the annotated clips, and rendered scenes."""

from typing import NamedTuple

import numpy as np

from benchmarks.common import davis
from everypoint.data.scenes import truth
from everypoint.data.scenes.presets import preset
from everypoint.data.scenes.render import render
from everypoint.data.video.decoding.images import read_image
from everypoint.evaluate.sampling import sample_queries
from everypoint.evaluate.tapvid import SCORED_SIZE, tapvid_metrics
from everypoint.geometry import scale_raster

POINTS = 72  # of a scene, equally many on each object


class Case(NamedTuple):
    """A video with the truth of N points, in raster pixels."""

    frames: np.ndarray  # uint8 [T, H, W, 3]
    queries: np.ndarray  # [N, 3] (t, x, y)
    xy: np.ndarray  # [T, N, 2]
    visible: np.ndarray  # bool [T, N]

    @property
    def asked(self) -> np.ndarray:
        """All frames but those of the queries, bool [T, N]."""
        return np.arange(len(self.xy))[:, None] != self.queries[:, 0]

    def scores(self, xy: np.ndarray, visible: np.ndarray) -> dict[str, float]:
        """TAP-Vid's scores of tracks, 0..1."""
        true, found = (scale_raster(of, self.frames.shape[1:3], SCORED_SIZE).swapaxes(0, 1) for of in (self.xy, xy))
        return tapvid_metrics(self.queries, true, ~self.visible.T, found, ~visible.T, "strided")


def real(name: str, count: int = 32) -> Case:
    """The first frames of an annotated clip, with strided queries."""
    folder, known = davis.short_clip(name)
    frames = np.stack([read_image(path)[..., :3] for path in sorted(folder.glob("*.jpg"))[:count]])
    size = np.array(frames.shape[2:0:-1])
    points, occluded = (np.asarray(known[key])[:, :count] for key in ("points", "occluded"))
    asked = sample_queries(points * size, occluded.astype(bool), "strided")
    return Case(frames, asked.query_points[:, [0, 2, 1]], asked.gt_tracks.swapaxes(0, 1), ~asked.gt_occluded.T)


def rendered(name: str, size: tuple[int, int], frames: int, seed: int = 0) -> Case:
    """A scene with queries in all frames. Those of rods lie on the rods alone."""
    scene = preset(name, size, frames, seed)
    queries = truth.sample_points(scene, POINTS, seed)
    if name.startswith("rods"):
        queries = queries[truth.surface_points(scene, queries)[0] > 0]
    samples = 3 - size[0] // 1080  # large frames are smooth anyway
    return Case(render(scene, samples=samples), queries, *truth.ground_truth(scene, queries))
