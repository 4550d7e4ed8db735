"""Scores by the protocol of TAP-Vid's papers: whole videos at 256x256, in both query modes, through the workflow.

    # A data set's name, or the path of its pickle:
    python benchmarks/accuracy/protocol.py tapvid-davis quick motion-model
    python benchmarks/accuracy/protocol.py FOLDER quick  # videos with NAME.annotations.npz
    python benchmarks/accuracy/protocol.py whole quick  # the shared data: whole or robots
    python benchmarks/accuracy/protocol.py whole quick --tapvid tapvid-davis  # its four clips from TAP-Vid's own file
    python benchmarks/accuracy/protocol.py domains draft quick --size 0 --modes first  # other fields, sparse labels
    # Whole at 128x128; without --size, enlarged again:
    python benchmarks/accuracy/protocol.py whole-128 quick --size 128

A point rests if it stays within 2 px of its query. "Before" and "after" are the shares of the visible labels within
4 px, on either side of the first occlusion as seen from the query. A stopped run resumes in benchmarks/out/protocol.
"""

from __future__ import annotations

import argparse
import shutil
from pathlib import Path

import numpy as np
from PIL import Image

from benchmarks.common import splits
from benchmarks.common.data_folder import provide_data
from benchmarks.common.runs import (
    ROOT,
    SCORES,
    SHARED,
    add_overrides,
    markdown,
    provenance,
    read_overrides,
    run_workflow,
)
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import Tracks, load_tracks
from everypoint.base.artifacts.video import load_meta
from everypoint.base.track_arrays import has_position
from everypoint.data.assets.datasets import dataset_path
from everypoint.data.video.sidecars import read_annotations
from everypoint.data.video.sources.discover import discover
from everypoint.data.video.sources.tapvid import load_item
from everypoint.evaluate.sampling import sample_queries
from everypoint.evaluate.tapvid import SCORED_SIZE, QueryMode, evaluation_mask, tapvid_metrics
from everypoint.geometry import length, scale_raster

WORK, DATA = ROOT / "benchmarks" / "out" / "protocol", SHARED / "data"
WHOLE_CLIPS = splits.PROTOCOL
WHOLE_SIZES = {"whole": SCORED_SIZE, "whole-128": (128, 128)}
RESTING_PX, NEAR_PX = 2.0, 4.0
COLUMNS = [*SCORES.values(), "AJ, moving", "AJ, resting", "before", "after"]


def shrunk_whole_clips(source: str) -> Path:
    """A folder with the shared whole clips of DAVIS, shrunk with Lanczos as TAP-Vid's loader does."""
    folder = WORK / f"{source}-videos"
    for labels in (DATA / "whole").glob("*.annotations.npz"):
        name = labels.name.partition(".")[0]
        if not (folder / labels.name).exists():
            if not (frames := [*DATA.glob(f"whole/{name}/color/*"), *DATA.glob(f"davis480*_full/{name}/color/*")]):
                raise SystemExit(f"{DATA} has the labels of {name}, but not its frames.")
            (folder / name).mkdir(parents=True, exist_ok=True)
            for path in frames:
                image = Image.open(path).resize(WHOLE_SIZES[source], Image.Resampling.LANCZOS)
                image.save(folder / name / f"{path.stem}.png")
            shutil.copy(labels, folder)
    return folder


def whole_clip(name: str) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """The frames of one of the ``WHOLE_CLIPS`` at 256x256, with TAP-Vid's ``points`` and ``occluded``."""
    folder = shrunk_whole_clips("whole")
    frames = np.stack([np.asarray(Image.open(path)) for path in sorted((folder / name).glob("*.png"))])
    with np.load(folder / f"{name}.annotations.npz") as labels:
        return frames, labels["points"], labels["occluded"]


def whole_clips_of_tapvid(source: str, tapvid: Path) -> Path:
    """Like :func:`shrunk_whole_clips`, with the frames and labels of TAP-Vid's pickle."""
    folder = WORK / f"{source}-tapvid-videos"
    for name in WHOLE_CLIPS:
        item = load_item(tapvid, name)
        (folder / name).mkdir(parents=True, exist_ok=True)
        for t in range(len(item.video)):
            image = Image.fromarray(item.video[t]).resize(WHOLE_SIZES[source], Image.Resampling.LANCZOS)
            image.save(folder / name / f"{t:05}.png")
        atomic.save_npz(folder / f"{name}.annotations.npz", points=item.points, occluded=item.occluded)
    return folder


def source_of(name: str) -> tuple[Path | None, Path | None]:
    """The workflow's options ``videos`` and ``dataset`` for a name or a path. One is None. Writes the whole clips."""
    if name in (*WHOLE_SIZES, "robots"):
        provide_data()
    if name in WHOLE_SIZES:
        return shrunk_whole_clips(name), None
    path = DATA / name if name in ("robots", "domains") else Path(name)
    return (path.absolute(), None) if any(path.glob("*.annotations.npz")) else (None, dataset_path(path).absolute())


def scores(tracks: Tracks, points: np.ndarray, occluded: np.ndarray, mode: QueryMode) -> list[float]:
    """The ``COLUMNS`` of one video in %, given its annotations; NaN where no label counts."""
    asked = sample_queries(points * SCORED_SIZE[::-1], occluded, mode)
    column_of = {name: column for column, name in enumerate(tracks.query_ids)}
    columns = [column_of[name] for name in asked.ids]
    xy = scale_raster(tracks.xy[:, columns], tracks.frame_size, SCORED_SIZE).swapaxes(0, 1)
    arrays = asked.query_points, asked.gt_tracks, asked.gt_occluded, xy, ~tracks.visible[:, columns].T
    starts = asked.query_points[:, None, [2, 1]]  # (t, y, x) -> (x, y)
    moved = length(asked.gt_tracks - starts) > RESTING_PX
    moves = (moved & ~asked.gt_occluded).any(1)
    found = [tapvid_metrics(*arrays, mode)[key] for key in SCORES]
    found += [tapvid_metrics(*(of[rows] for of in arrays), mode)["average_jaccard"] for rows in (moves, ~moves)]
    occlusions = asked.gt_occluded.cumsum(1)
    after = occlusions != np.take_along_axis(occlusions, asked.frames[:, None], 1)  # one lies between it and the query
    scored = evaluation_mask(asked.frames, len(tracks.xy), mode) & has_position(asked.gt_tracks, asked.gt_occluded)
    near = length(xy - asked.gt_tracks) < NEAR_PX
    found += [near[labels].mean() if labels.any() else np.nan for labels in (scored & ~after, scored & after)]
    return [100 * float(value) for value in found]


def cells(rows: list[list[float]]) -> list[str]:
    """The mean of each column over the videos on which it is defined."""
    return ["" if mean is np.ma.masked else f"{mean:.1f}" for mean in np.ma.masked_invalid(rows).mean(0)]


def main() -> None:
    """Run the workflow, and print the scores of each video and their means."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("source")
    parser.add_argument("presets", nargs="+", metavar="PRESET")
    parser.add_argument("--modes", nargs="+", default=["first", "strided"], choices=["first", "strided"])
    parser.add_argument("--size", type=int, default=256, help="side of the frames that the presets get; 0: their own")
    parser.add_argument("--cores", type=int, default=2)
    parser.add_argument("--tapvid", metavar="PICKLE", help="take the whole clips from this file, or from tapvid-davis")
    add_overrides(parser)
    given = parser.parse_args()
    if given.tapvid:
        if given.source not in WHOLE_SIZES:
            parser.error(f"--tapvid needs the source {' or '.join(WHOLE_SIZES)}")
        given.source = str(whole_clips_of_tapvid(given.source, dataset_path(given.tapvid)))
    videos, dataset = source_of(given.source)
    config = {
        "videos": videos and str(videos),
        "dataset": dataset and str(dataset),
        "methods": given.presets,
        "frames": {"resize": [given.size, given.size]} if given.size else {},
        "evaluate": {"query_modes": given.modes},
        "overrides": read_overrides(given.overrides, given.presets),
    }
    results = run_workflow(WORK / f"{Path(given.source).stem}-{given.size}", config, given.cores).results
    labels = {
        of.name: read_annotations(of, load_meta(results / of.name / "frames")) for of in discover(videos, dataset)
    }
    means, details = [], []
    for preset in given.presets:
        for mode in given.modes:
            rows = []
            for name, truth in labels.items():
                rows.append(scores(load_tracks(results / name / "tracks" / preset / "tracks.npz"), *truth, mode))
                details.append([name, preset, mode, *cells(rows[-1:])])
            means.append(["mean", preset, mode, *cells(rows)])
    print(provenance(), markdown(["video", "preset", "mode", *COLUMNS], details + means), sep="\n\n")


if __name__ == "__main__":
    main()
