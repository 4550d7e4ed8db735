"""``everypoint convert-omnimotion``, ``everypoint import`` and ``everypoint evaluate-checkpoints``."""

import argparse
import math
import sys
from pathlib import Path
from typing import Any

from everypoint.errors import EverypointError, InputError

NUMBERS = {
    "near": "OmniMotion's min_depth (default 0; the released DAVIS files: -0.5)",
    "far": "its max_depth (default 2; the released DAVIS files: 0.5)",
    "samples": "its num_samples_ray (default 32)",
    "occlusion-th": "opacity that occludes a point (default 0.99)",
    "fov": "CaDeX++'s horizontal field of view (default 40 degrees)",
    "depth-err": "a point this many metres behind its depth map is occluded (default 0.02)",
}
LINES = """\
{videos}
methods: [{method}]
overrides:
  {method}:
    flow: null
    sparse: {{mutual: null, tracks: {{}}}}"""


def register(subparsers: Any) -> None:
    """Add the three commands."""
    parser = subparsers.add_parser(
        "convert-omnimotion",
        help="convert a folder that OmniMotion or OmniTrackFast has preprocessed",
        description="Write OUTPUT/NAME (frames, masks, depth) and OUTPUT/NAME.tracks.npz (matches), where NAME is the "
        "name of FOLDER, and print the configuration that trains from them. FOLDER is only read.",
    )
    parser.add_argument("folder", type=Path, metavar="FOLDER", help="the folder with color/ and raft_exhaustive/")
    parser.add_argument("output", type=Path, metavar="OUTPUT", help="folder of videos to write to")
    parser.set_defaults(run=run)
    one = subparsers.add_parser(
        "import",
        help="track a video from labels of DeepLabCut, SLEAP, ImageJ or TrackMate, from boxes, or with a checkpoint",
        description="Add labels to NAME.queries.csv beside their video, then run the workflow. Boxes and outlines "
        "of MOT, YOLO, COCO or labelme go to NAME.objects.csv. A checkpoint of "
        "OmniMotion or OmniTrackFast becomes RESULTS/VIDEO/imported/model.pt, and runs as the preset `imported`.",
    )
    one.add_argument(
        "checkpoint", type=Path, metavar="LABELS or MODEL.pth", help="or a folder of DeepLabCut, YOLO or labelme"
    )
    one.add_argument("--video", dest="videos", metavar="VIDEO", help="its video, or folder of images; an .slp names it")
    one.add_argument("--methods", nargs="+", metavar="PRESET", help="for labels: presets to run (default: quick)")
    one.add_argument("--max-frames", type=int, metavar="N", help="use the first N frames (a checkpoint's num_imgs)")
    one.add_argument("--results", metavar="FOLDER", help="where results go (default: as configured)")
    one.add_argument("--config", type=Path, metavar="FILE", help="a configuration to start from")
    one.add_argument("--objects", action="store_true", help="a table's x and y mark objects, not points")
    one.add_argument("--predictions", action="store_true", help="use predictions as labels, beside a person's")
    one.add_argument("--overwrite", action="store_true", help="the file's labels win over edits in the table")
    one.add_argument("--no-run", action="store_true", help="only write the points, the marks or the model")
    one.set_defaults(run=run_import, dataset=None)
    many = subparsers.add_parser("evaluate-checkpoints", help="score checkpoints of OmniMotion or OmniTrackFast")
    many.add_argument("folder", type=Path, metavar="CHECKPOINTS", help="has a folder NAME or ANYTHING_NAME per video")
    many.add_argument(
        "--dataset",
        default="dataset",
        help="OmniTrackFast's folder (default: dataset), a TAP-Vid file, or tapvid-davis",
    )
    many.add_argument("--methods", nargs="*", default=["quick"], metavar="PRESET", help="to compare (default: quick)")
    many.add_argument("--json", type=Path, metavar="FILE", help="also write all scores")
    many.set_defaults(run=run_evaluation)
    for parser in (one, many):
        parser.add_argument("--device", choices=["auto", "cpu", "cuda"])
        group = parser.add_argument_group("options that a checkpoint does not contain")
        group.add_argument("--size", type=lambda text: text.split("x"), metavar="HxW", help="default: the video's")
        for name, text in NUMBERS.items():
            group.add_argument(f"--{name}", type=float, metavar="N", help=text)
        for name in ("use-max-loc", "perspective"):
            group.add_argument(f"--{name}", action=argparse.BooleanOptionalAction, help="default: on")


def run(arguments: argparse.Namespace) -> None:
    """Convert the folder. Raises :class:`everypoint.errors.InputError` when it cannot be used."""
    import yaml

    from everypoint.correspondences.filter.preprocessed import DEPTH, convert

    has_depth = (convert(arguments.folder, arguments.output) / DEPTH).is_dir()
    videos = yaml.safe_dump({"videos": str(arguments.output)}, allow_unicode=True, width=math.inf).strip()
    print(LINES.format(videos=videos, method="cadex" if has_depth else "omnimotion"))
    if has_depth:
        print("    depth: {kind: file}")


def _options(arguments: argparse.Namespace) -> Any:
    from everypoint.config.load import checked
    from everypoint.config.published import PublishedOptions

    given = {name: getattr(arguments, name) for name in PublishedOptions.model_fields}
    return checked(PublishedOptions, given, "the command line")


def run_import(arguments: argparse.Namespace) -> int:
    """Import labels or a checkpoint. Nothing is written unless they fit the video."""
    from everypoint.data.marks.importing import has_objects
    from everypoint.data.video.sources.beside import is_labels

    path = arguments.checkpoint
    arguments.objects = arguments.objects or has_objects(path)
    if arguments.objects or is_labels(path) or path.name == "config.yaml" or (path / "labeled-data").is_dir():
        return _import_labels(arguments)
    if arguments.videos is None or arguments.methods not in (None, ["imported"]):
        raise InputError(f"{path} is imported as a checkpoint", cure="name its video with --video, and omit --methods")
    arguments.methods = ["imported"]
    return _import_checkpoint(arguments)


def _keys(arguments: argparse.Namespace) -> dict[str, Any]:
    from everypoint.interfaces.commands.run.cli import keys_of

    return keys_of(arguments) | {"dataset": None}


def _import_labels(arguments: argparse.Namespace) -> int:
    from everypoint.data.marks.importing import import_marks
    from everypoint.data.points.importing import import_labels, video_of
    from everypoint.interfaces.commands.run.cli import run_keys

    arguments.videos = arguments.videos or str(video_of(arguments.checkpoint))
    keys = _keys(arguments)
    path, video = arguments.checkpoint, Path(arguments.videos)
    if arguments.objects:
        print(import_marks(path, video, overwrite=arguments.overwrite), flush=True)
    else:
        print(import_labels(path, video, overwrite=arguments.overwrite, predictions=arguments.predictions), flush=True)
    return 0 if arguments.no_run else run_keys(keys)


def _import_checkpoint(arguments: argparse.Namespace) -> int:
    from everypoint.data.video.decoding.decode import stream_frames
    from everypoint.interfaces.commands.run.cli import run_keys
    from everypoint.motion.imported import read_checkpoint
    from everypoint.pipeline.plan.make import CACHE, make_plan
    from everypoint.pipeline.plan.results import check_free, claim

    options, keys = _options(arguments), _keys(arguments)
    plan = make_plan(keys, "the command line", CACHE)
    if len(plan.videos.entries) != 1:
        raise InputError(f"{arguments.videos} contains {len(plan.videos.entries)} videos", cure="name one of them")
    ((name, entry),) = plan.videos.entries.items()
    meta = stream_frames(entry, plan.videos.frames_of(name), lambda _: None)
    checkpoint = read_checkpoint(arguments.checkpoint, options, meta.original_size)
    checkpoint.require_frames(meta.frames, name)
    check_free(Path(plan.results))
    claim(plan)
    checkpoint.save(plan.imported(name))
    print(f"wrote {plan.imported(name)}", flush=True)
    return 0 if arguments.no_run else run_keys(keys)


def run_evaluation(arguments: argparse.Namespace) -> int:
    """Print the table. A video that fails is explained and left out of the means."""
    from everypoint.base.artifacts import atomic
    from everypoint.config.presets import load_preset
    from everypoint.evaluate.protocol import coverage, is_scored, mean_over_videos
    from everypoint.interfaces.commands import checkpoint_scores

    def row(video: str, method: str, values: Any) -> None:
        *shares, coherence = (values.get(name, float("nan")) for name in checkpoint_scores.COLUMNS)
        print(f"{video:<32} {method:<27}", *(f"{100 * one:9.1f}" for one in shares), f"{coherence:9.2f}", flush=True)

    for name in arguments.methods:
        load_preset(name, source="the command line")
    options, files = _options(arguments), checkpoint_scores.last_checkpoints(arguments.folder)
    dataset, found = checkpoint_scores.Dataset(arguments.dataset), {}
    print(" " * 60, *(f"{title:>9}" for title in checkpoint_scores.COLUMNS.values()))
    for file in files:
        try:
            scores = dict(
                checkpoint_scores.evaluate(file, dataset, options, arguments.methods, arguments.device or "auto")
            )
        except EverypointError as error:
            print(f"everypoint: {error}", file=sys.stderr)
            continue
        found[file.parent.name] = scores
        for method, values in scores.items():
            row(file.parent.name, method, values)
    print()
    for method in scores if found else ():
        scored = [video[method] for video in found.values() if is_scored(video[method])]
        means, counted = mean_over_videos(scored)
        row(f"mean of {len(scored)}", method, means)
        if note := coverage(
            {title: counted.get(key, 0) for key, title in checkpoint_scores.COLUMNS.items()}, len(scored)
        ):
            print(note)
    for titles, figures in checkpoint_scores.PAPERS.items():
        row(*titles, dict(zip(checkpoint_scores.COLUMNS, figures, strict=True)))
    if arguments.json:
        atomic.write_json(arguments.json, found)
    return int(len(found) < len(files))
