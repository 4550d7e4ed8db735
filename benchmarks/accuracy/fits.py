"""Runs one comparison of ``benchmarks/fits.yaml`` through the workflow, and prints its scores.

    python benchmarks/accuracy/fits.py papers --per-gpu 4

Most comparisons need a GPU. A stopped run resumes in benchmarks/out/fits, where all comparisons share their flows.
"""

import argparse
import shutil
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import yaml

from benchmarks.accuracy import clips
from benchmarks.common import davis
from benchmarks.common.data_folder import provide_data
from benchmarks.common.runs import ROOT, markdown, provenance, run_workflow
from benchmarks.workflow.suites import Clips
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.fit_log import SCORES
from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.base.host.system import processors
from everypoint.evaluate.protocol import find_rows
from everypoint.evaluate.sampling import sample_queries
from everypoint.evaluate.tapvid import SCORED_SIZE
from everypoint.geometry import raster_to_index, scale_raster
from everypoint.supervision.subject import find_subject

LIST = yaml.safe_load((ROOT / "benchmarks" / "fits.yaml").read_text("utf-8"))
WORK = ROOT / "benchmarks" / "out" / "fits"
MOVING_SHARE = 0.25  # of its visible frames, in which a moving point lies on what moves against the camera


class Truth(NamedTuple):
    """TAP-Vid's labels of a clip."""

    points: np.ndarray  # [N, T, 2], as shares of the frame's width and height
    occluded: np.ndarray  # bool [N, T]
    is_moving: np.ndarray  # bool [N]

    @classmethod
    def of(cls, name: str) -> Truth:
        """Those of a whole clip."""
        labels = atomic.load_npz(davis.DATA / "whole" / f"{name}.annotations.npz")
        points, visible = labels["points"], ~labels["occluded"]
        subject = find_subject(clips.frames_of(clips.load(Clips(source="whole", size=SCORED_SIZE), name)[0]))
        xy = raster_to_index(np.nan_to_num(points) * SCORED_SIZE)
        on_subject = subject.contains(np.arange(points.shape[1]), xy, SCORED_SIZE) & visible
        return cls(points, ~visible, on_subject.sum(1) > MOVING_SHARE * visible.sum(1))

    def moving_error(self, path: Path) -> float:
        """The median error in px of the visible moving points in a file of tracks, in query mode strided."""
        tracks, sampled = load_tracks(path), sample_queries(self.points, self.occluded, "strided")
        xy = scale_raster(tracks.xy[:, find_rows(tracks, sampled)], tracks.frame_size, SCORED_SIZE).swapaxes(0, 1)
        is_moving = self.is_moving[[int(name.split("-")[1]) for name in sampled.ids]]
        counts = is_moving[:, None] & ~sampled.gt_occluded & (np.arange(xy.shape[1]) != sampled.frames[:, None])
        return float(np.median(np.linalg.norm(xy - sampled.gt_tracks * SCORED_SIZE, axis=-1)[counts]))


def run_comparison(name: str, per_gpu: int) -> Path:
    """Run a comparison, and return the folder of its results."""
    comparison, videos = LIST["comparisons"][name], WORK / name / "videos"
    for clip in comparison["clips"]:
        shutil.copytree(davis.folder_of(clip), videos / clip, dirs_exist_ok=True)
        shutil.copy2(davis.DATA / "whole" / f"{clip}.annotations.npz", videos)
    config = {key: LIST[key] for key in ("overrides", "variants")}
    config |= {key: value for key, value in comparison.items() if key != "clips"}
    config |= {"videos": str(videos), "store": str(WORK / "store"), "frames": {"resize": list(SCORED_SIZE)}}
    return run_workflow(WORK / name, config | {"jobs": {"per_gpu": per_gpu}}, processors()).results


def table(comparison: dict[str, Any], results: Path) -> str:
    """One row per method, with the means over its clips and seeds. With several of these, each also has its AJ."""
    truths = {clip: Truth.of(clip) for clip in comparison["clips"]}
    fits = {clip: (clip, "") for clip in truths}
    if "seeds" in comparison:
        (clip,) = truths
        fits = {f"seed {seed}": (clip, f"-seed{seed}" if seed else "") for seed in comparison["seeds"]}
    rows = []
    for method in comparison["methods"]:
        scores, errors = [], []
        for clip, suffix in fits.values():
            run = method + suffix if (results / clip / "optimize" / method).exists() else method  # only fits have seeds
            found = atomic.read_json(results / clip / "evaluate" / run / "metrics.json")
            scores.append([100 * found["modes"]["strided"][score] for score in SCORES])
            errors.append(truths[clip].moving_error(results / clip / "tracks" / run / "tracks.npz"))
        each = [of[0] for of in scores] if len(fits) > 1 else []
        rows.append([f"`{method}`", *(f"{value:.1f}" for value in (*np.mean(scores, 0), np.mean(errors), *each))])
    titles = [f"AJ, {name}" for name in fits] if len(fits) > 1 else []
    return markdown(["method", *SCORES.values(), "error of moving points, px", *titles], rows)


def main() -> None:
    """The command line."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("comparison", choices=LIST["comparisons"])
    parser.add_argument("--per-gpu", type=int, default=1, help="jobs that share a GPU")
    given = parser.parse_args()
    provide_data()
    results = run_comparison(given.comparison, given.per_gpu)
    print(provenance(), table(LIST["comparisons"][given.comparison], results), sep="\n\n")


if __name__ == "__main__":
    main()
