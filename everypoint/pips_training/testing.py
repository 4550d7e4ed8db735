"""Tests of PIPs++ on annotated videos: TAP-Vid-DAVIS, CroHD and PointOdyssey.

Every video is resized to the same size and tracked from its first frame. Positions are compared at that size.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Iterable
from typing import Any

import numpy as np

from everypoint.config.pips_training import PipsTestOptions
from everypoint.data.video.datasets.crohd import CroHD
from everypoint.data.video.datasets.point_odyssey import PointOdyssey
from everypoint.evaluate.protocol import mean_over_videos
from everypoint.evaluate.survival import pips_metrics
from everypoint.pips_training.data.benchmarks import AnnotatedVideo
from everypoint.trackers.trained.pips.driver import Features, Plan, follow, resize_points
from everypoint.trackers.trained.pips.network import PipsInference

logger = logging.getLogger(__name__)


COLUMNS = ("d_avg", "survival_16", "median_l2")
PUBLISHED = {  # the authors' figures for their checkpoint, from their repository; the paper's differ
    "tapvid": (70.6, 89.3, 6.9),
    "crohd": tuple(CroHD.published[0].scores[column] for column in COLUMNS),
    "odyssey": tuple(PointOdyssey.published[0].scores[column] for column in COLUMNS),
}


def measure_sequence(inference: PipsInference, sequence: AnnotatedVideo, options: PipsTestOptions) -> dict[str, float]:
    """Metrics of one video, at ``options.size``."""
    size = tuple(options.size)
    truth = resize_points(sequence.trajs, sequence.size, size, compat=options.compat).astype(np.float32)
    features = Features(inference, sequence.load, size, keep=0)
    plan = Plan(options.window, options.iterations)
    found = follow(features, list(range(len(truth))), truth[0], plan)
    return pips_metrics(found, truth, sequence.valids, size)


def measure_set(
    name: str, sequences: Iterable[AnnotatedVideo], inference: PipsInference, options: PipsTestOptions
) -> dict[str, Any]:
    """Metrics of every video of the test set ``name``, their means, and the authors' figures."""
    videos = {}
    for sequence in sequences:
        videos[sequence.name] = scores = measure_sequence(inference, sequence, options)
        logger.info("%s: d_avg %.1f", sequence.name, scores["d_avg"])
    published = dict(zip(COLUMNS, PUBLISHED[name], strict=True))
    return {"name": name, "videos": videos, "mean": mean_over_videos(videos.values())[0], "published": published}


def table(result: dict[str, Any]) -> str:
    """A text table of one test: each video, the mean, and the authors' figures."""
    rows = [*result["videos"].items(), ("mean", result["mean"]), ("published", result["published"])]
    wide = max(len(name) for name, _ in rows)
    lines = [f"{result['name']:<{wide}}  {'  '.join(f'{column:>11}' for column in COLUMNS)}"]
    for name, scores in rows:
        lines.append(f"{name:<{wide}}  {'  '.join(f'{scores.get(c, math.nan):>11.1f}' for c in COLUMNS)}")
    return "\n".join(lines)
