"""``everypoint evaluate`` scores tracks and prints the protocol; ``everypoint queries`` writes the points to track."""

from __future__ import annotations

import argparse
import json
import math
import re
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from everypoint.data.scenes.cli import frame_size
from everypoint.errors import InputError

if TYPE_CHECKING:
    from everypoint.evaluate.files import DatasetClip, GroundTruth
    from everypoint.evaluate.predictions import Layout
    from everypoint.evaluate.sampling import SampledQueries

ROWS = (  # label, key, factor, unit
    ("AJ", "average_jaccard", 100, "%"),
    ("delta_avg", "average_pts_within_thresh", 100, "%"),
    ("OA", "occlusion_accuracy", 100, "%"),
    *((f"jaccard {x} px", f"jaccard_{x}", 100, "%") for x in (1, 2, 4, 8, 16)),
    *((f"within {x} px", f"pts_within_{x}", 100, "%") for x in (1, 2, 4, 8, 16)),
    ("temporal coherence", "temporal_coherence", 1, "px"),
    ("  predicted visible", "temporal_coherence_predvis", 1, "px"),
    ("PIPs++ d_avg", "d_avg", 1, "%"),
    ("PIPs++ survival_16", "survival_16", 1, "%"),
    ("PIPs++ median L2", "median_l2", 1, "px"),
    ("AJ_RD", "aj_rd", 100, "%"),
    ("delta visible", "accuracy_visible", 100, "%"),
    ("delta occluded", "accuracy_occluded", 100, "%"),
    ("delta all", "accuracy", 100, "%"),
    ("survival_50", "survival_50", 100, "%"),
    ("EgoPoints d_avg*", "accuracy_8_to_24", 100, "%"),
    ("EgoPoints ReID", "reidentification", 100, "%"),
    ("EgoPoints IVA", "in_view_accuracy", 100, "%"),
    ("EgoPoints OOVA", "out_of_view_accuracy", 100, "%"),
    ("EgoPoints OA", "visibility_accuracy", 100, "%"),
    ("PCK-T", "pck_t", 100, "%"),
    ("  and called visible", "pck_t_visible", 100, "%"),
    ("within 3 px", "pck_3px", 100, "%"),
)


def register(subparsers: argparse._SubParsersAction) -> None:
    """Add the commands ``evaluate`` and ``queries``."""
    parser = subparsers.add_parser(
        "evaluate",
        help="score tracks against the ground truth of TAP-Vid or another data set",
        description="Score tracks against ground truth with the metrics of TAP-Vid and PIPs++, scaled to 256x256, "
        "or against the joints of BADJA with PCK-T. Tracks that miss their own queries are refused.",
    )
    parser.add_argument(
        "prediction",
        type=Path,
        metavar="PRED",
        help="a tracks.npz written by everypoint; or an .npz, .npy or .pt with tracks, visibility or occluded, "
        "frame_size (or add --size), and optionally queries; or a folder with one such VIDEO.npz per video in GT",
    )
    _add_benchmark_arguments(parser)
    parser.add_argument("--order", choices=("auto", "tn", "nt"), default="auto", help="tracks [T,N,2] or [N,T,2]")
    parser.add_argument("--size", metavar="HxW", help="frame size of the coordinates in PRED, e.g. 256x256")
    parser.add_argument("--columns", choices=("xy", "yx"), default="xy", help="positions are (x, y) or (y, x)")
    parser.add_argument(
        "--visibility", type=float, metavar="P", help="threshold for probabilities (default 0.5; AllTracker's: 0.6)"
    )
    parser.add_argument("--no-checks", action="store_true", help="also score tracks that miss their queries")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    parser.set_defaults(run=run)

    parser = subparsers.add_parser(
        "queries",
        help="write a benchmark's queries for another tracker",
        description="Write OUT/VIDEO.queries.npz for each video in GT, with queries (t, x, y), query_points (t, y, x), "
        "query_ids and frame_size. Save them with your tracker's output, and score that with `everypoint evaluate`.",
    )
    _add_benchmark_arguments(parser)
    parser.add_argument("out", type=Path, metavar="OUT", help="the folder to write to")
    parser.add_argument("--size", metavar="HxW", help="frame size to track at (default: the data set's, or 256x256)")
    parser.set_defaults(run=write_queries)


def _add_benchmark_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "truth",
        type=Path,
        metavar="GT",
        help="a TAP-Vid pickle or NAME.annotations.npz, a folder of either, a data set's name such as tapvid-davis, "
        "the folder of PointOdyssey, CroHD, Kubric, Dynamic Replica or EgoPoints, "
        "or BADJA's joint_annotations/NAME.json",
    )
    parser.add_argument("--query-mode", choices=("first", "strided"), help="default: the data set's, or strided")
    parser.add_argument("--stride", type=int, default=5, help="frames between queries in mode strided (default 5)")
    parser.add_argument("--video", metavar="NAME", help="use only this video in GT")


def write_queries(arguments: argparse.Namespace) -> None:
    """Write the queries of each video in raster pixels of ``--size``, in the order that ``evaluate`` expects."""
    import numpy as np

    from everypoint.base.artifacts.atomic import save_npz
    from everypoint.data.video.sources.badja import is_joints, read_joints
    from everypoint.evaluate.files import load_ground_truth
    from everypoint.evaluate.joints import joint_queries

    size = frame_size(arguments.size or "256x256")
    if is_joints(arguments.truth):
        videos = {arguments.truth.stem: joint_queries(read_joints(arguments.truth))}
    else:
        truths = load_ground_truth(arguments.truth, arguments.video)
        videos = {truth.name: _queries(truth, arguments) for truth in truths}
        size = truths[0].clip.reader.size if truths[0].clip and not arguments.size else size
    if arguments.out.is_file():
        raise InputError(f"{arguments.out} is a file", cure="name a folder for the queries")
    for name, sampled in videos.items():
        points = (sampled.query_points * (1, *size)).astype(np.float32)
        path = arguments.out / f"{_file_stem(name)}.queries.npz"
        save_npz(
            path, queries=points[:, [0, 2, 1]], query_points=points, query_ids=sampled.ids, frame_size=np.array(size)
        )
        print(f"{path}: {len(points)} queries in {sampled.gt_occluded.shape[1]} frames of {size[0]}x{size[1]}")


def _own_protocol(truth: GroundTruth, arguments: argparse.Namespace) -> DatasetClip | None:
    """The labels of a video if its data set's own protocol applies."""
    return truth.clip if truth.clip and truth.clip.reader.has_own_metrics and not arguments.query_mode else None


def _queries(truth: GroundTruth, arguments: argparse.Namespace) -> SampledQueries:
    from everypoint.evaluate.datasets import dataset_queries
    from everypoint.evaluate.sampling import sample_queries

    if clip := _own_protocol(truth, arguments):
        return dataset_queries(clip.labels, clip.size)
    return sample_queries(truth.points, truth.occluded, arguments.query_mode or "strided", arguments.stride)


def _file_stem(video: str) -> str:
    """A video's name without the characters that cannot be part of a file name; a pickle may have any key."""
    return re.sub(r'[\x00-\x1f/\\:*?"<>|]', "_", video)


def run(arguments: argparse.Namespace) -> None:
    """Score and print. Raises :class:`everypoint.errors.EverypointError` if the files do not match."""
    from everypoint.base.artifacts.atomic import plain
    from everypoint.data.video.sources.badja import is_joints
    from everypoint.evaluate.files import load_ground_truth
    from everypoint.evaluate.protocol import is_scored, mean_over_videos, protocol_line, why_unscored

    if is_joints(arguments.truth):
        results = [_evaluate_joints(arguments)]
    else:
        truths = load_ground_truth(arguments.truth, arguments.video)
        results = [_evaluate(_file_of(arguments, truths, truth), truth, arguments) for truth in truths]
    mode = next((mode for result in results for mode in result["modes"]), "strided")
    scored = [result for result in results if is_scored(result["modes"][mode])]
    mean, counted = mean_over_videos(result["modes"][mode] for result in scored or results)
    if arguments.json:
        print(json.dumps(plain({"videos": results, "mean": {mode: mean}, "counted": {mode: counted}}), indent=1))
        return
    for result in results:
        _print_table(result["video"], protocol_line(result["protocol"], mode), result["modes"][mode])
        for topic, note in result["notes"].items():
            print(f"  {topic}: {note}")
        if not is_scored(result["modes"][mode]):
            print(f"  {why_unscored(mode, result['modes'][mode])}")
    if len(results) > 1 and scored:
        frames = _range(result["protocol"]["frames"] for result in scored)
        line = protocol_line(results[0]["protocol"] | {"frames": frames}, mode)
        partial = {name: count for name, count in counted.items() if 0 < count < len(scored)}
        _print_table(f"mean over {len(scored)} video{'s' * (len(scored) != 1)}", line, mean, partial)


def _file_of(arguments: argparse.Namespace, truths: list[GroundTruth], truth: GroundTruth) -> Path:
    """The prediction for one video: PRED itself, or what is named after the video in the folder PRED.

    Results may instead have the video's position in GT, as DINO-Tracker's have. Their queries show a wrong pairing.
    """
    from everypoint.base.artifacts.external.containers import SUFFIXES

    if arguments.prediction.is_dir():
        stems = [_file_stem(truth.name), *([] if truth.name.isdecimal() else [truth.number])]
        paths = [arguments.prediction / f"{stem}{suffix}" for stem in stems for suffix in (*SUFFIXES, "")]
        if found := next(filter(Path.exists, paths), None):
            return found
        if len(truths) > 1:
            cure = (
                f"name each file or folder after its video, number them from 0 as in {arguments.truth}, or use --video"
            )
            raise InputError(f"{paths[0]} does not exist", cure=cure)
        return arguments.prediction
    if len(truths) > 1:
        raise InputError(
            f"{arguments.truth} has {len(truths)} videos",
            f"but {arguments.prediction} contains the tracks of one",
            "choose the video with --video NAME, or use a folder of VIDEO.npz files",
        )
    return arguments.prediction


def _layout(arguments: argparse.Namespace) -> Layout:
    from everypoint.evaluate.predictions import Layout

    if arguments.visibility is not None and not 0 <= arguments.visibility <= 1:
        raise InputError(f"--visibility must be a probability from 0 to 1, not {arguments.visibility:g}")
    size = None if arguments.size is None else frame_size(arguments.size)
    return Layout(arguments.order, size, arguments.columns, arguments.visibility, check=not arguments.no_checks)


def _evaluate(path: Path, truth: GroundTruth, arguments: argparse.Namespace) -> dict[str, Any]:
    from everypoint.evaluate.datasets import evaluate_dataset
    from everypoint.evaluate.predictions import load_prediction, tracked_frames
    from everypoint.evaluate.protocol import evaluate_tracks

    notes, frames = {}, tracked_frames(path)
    if path != arguments.prediction and path.stem == str(truth.number) != truth.name:
        notes["tracks"] = f"{path}, by the video's position in the ground truth"
    if frames and len(frames) != truth.occluded.shape[1]:
        truth = truth.in_frames(frames)
        notes["range"] = f"only the tracked frames count: {frames[0]} to {frames[-1]} in steps of {frames.step}"
    clip, modes, stride = _own_protocol(truth, arguments), [arguments.query_mode or "strided"], arguments.stride
    has_occluded_queries = clip is not None and not clip.labels.visible[0].all()
    tracks, assumed = load_prediction(path, _queries(truth, arguments), _layout(arguments), joints=has_occluded_queries)
    if clip:
        result = evaluate_dataset(tracks, *clip)
    else:
        result = evaluate_tracks(tracks, truth.points, truth.occluded, modes, stride)
    result["protocol"] |= {"visibility": "predicted"} | assumed
    return {"video": truth.name, "notes": notes | assumed} | result


def _evaluate_joints(arguments: argparse.Namespace) -> dict[str, Any]:
    from everypoint.data.video.sources.badja import read_joints
    from everypoint.evaluate.joints import evaluate_joints, joint_queries
    from everypoint.evaluate.predictions import load_prediction, tracked_frames

    joints = read_joints(arguments.truth, tracked_frames(arguments.prediction))
    tracks, assumed = load_prediction(arguments.prediction, joint_queries(joints), _layout(arguments), joints=True)
    return {"video": arguments.truth.stem, "notes": assumed} | evaluate_joints(tracks, joints)


def _range(values: Iterable[int]) -> str:
    values = sorted(values)
    return str(values[0]) if values[0] == values[-1] else f"{values[0]} to {values[-1]}"


def _print_table(title: str, line: str, scores: dict[str, float], partial: dict[str, int] | None = None) -> None:
    print(f"{title}: {line}")
    of_pips = f" (PIPs++: {scores['pips_queries']}, those at frame 0)" if "pips_queries" in scores else ""
    print(f"  {'queries':<20}{scores['queries']:>9}{of_pips}")
    for label, key, factor, unit in (row for row in ROWS if row[1] in scores):
        value = scores[key]
        shown = f"{factor * value:9.2f} {unit}" if math.isfinite(value) else f"{value:>9}"
        print(f"  {label:<20}{shown}" + (f" (of {partial[key]} only)" if partial and key in partial else ""))
