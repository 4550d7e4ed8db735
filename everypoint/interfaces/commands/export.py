"""``everypoint export``: write tracks for compositors and other programs."""

from __future__ import annotations

import argparse
import contextlib
from pathlib import Path
from typing import TYPE_CHECKING

from everypoint.config.applications.exports import (
    BLENDER_CAMERA,
    CAMERAS,
    DERIVED,
    FORMATS,
    LABELS,
    LIMIT,
    STMAP,
    TAPVID3D,
)
from everypoint.dataset.layout import is_dataset
from everypoint.errors import InputError

if TYPE_CHECKING:
    from everypoint.base.artifacts.stored_tracks import Tracks

OF_TRACKS = (  # the options that no format of cameras has
    *("limit", "clip", "preset", "ids", "scorer", "group", "measure", "video", "corners", "perspective"),
    *("start", "max_frames", "stabilise"),
)


def register(subparsers: argparse._SubParsersAction) -> None:
    """Add the command ``export``."""
    firsts = ", ".join(f"{known.first} for {name}" for name, known in FORMATS.items() if known.first is not None)
    parser = subparsers.add_parser(
        "export",
        help="write tracks for Nuke, Blender, napari, SLEAP and other programs",
        description="Write a tracks.npz in the format of another program, or track every pixel of a video and write "
        "STMaps. docs/export.md explains each format and how to import it.",
    )
    parser.add_argument(
        "source",
        type=Path,
        metavar="TRACKS",
        help="a tracks.npz written by everypoint, a live recording, or the results of a run with shards; "
        "for stmap a video, a folder of images or saved dense tracks; for cameras the results of a video with geometry",
    )
    parser.add_argument(
        "out",
        type=Path,
        metavar="OUT",
        help=f"the file to write; a folder for formats with many files, such as {STMAP}; the project for {LABELS}",
    )
    parser.add_argument(
        "--format",
        required=True,
        choices=[*FORMATS, STMAP, *DERIVED, *CAMERAS, TAPVID3D],
        metavar="NAME",
        help="%(choices)s",
    )
    parser.add_argument(
        "--first", type=int, metavar="N", help=f"number of the video's first frame (default {firsts}, 1 for {STMAP})"
    )
    parser.add_argument(
        "--overwrite", action="store_true", help="replace a file that is not an earlier export, and keep a copy of it"
    )
    single = parser.add_argument_group("options of the other formats")
    single.add_argument(
        "--limit",
        type=int,
        metavar="N",
        help=f"maximum number of tracks for compositors (default {LIMIT}); frames to label",
    )
    single.add_argument("--clip", metavar="NAME", help="the clip, if TRACKS are the results of a run with shards")
    single.add_argument("--preset", metavar="NAME", help="the preset of that run, if it had several")
    single.add_argument("--ids", nargs="+", metavar="ID", help="export only the tracks of these queries")
    single.add_argument("--scorer", metavar="NAME", help="deeplabcut: the name of your project's network")
    single.add_argument("--group", metavar="NAME", help="export only the tracks of this group")
    single.add_argument("--measure", type=Path, metavar="FILE", help="measures: a NAME.measure.yaml with the scale")
    single.add_argument("--video", type=Path, help="the video that was tracked, if a format needs its frames or names")
    single.add_argument(
        "--corners",
        type=float,
        nargs=8,
        metavar=("X", "Y") * 4,
        help="of a surface in --frame, clockwise from the upper left",
    )
    single.add_argument("--perspective", action="store_true", default=None, help="stabilised-video: undo it, too")
    maps = parser.add_argument_group(f"options of {STMAP}")
    maps.add_argument("--start", type=int, metavar="N", help="first frame of the video to use (default 0)")
    maps.add_argument("--max-frames", type=int, metavar="N", help="how many frames to use (default all)")
    maps.add_argument(
        "--frame",
        type=int,
        metavar="N",
        help="the painted frame, counted from --start (default 0); a surface's reference; "
        "or a frame of the shot whose cameras are written",
    )
    maps.add_argument(
        "--stabilise",
        action="store_true",
        default=None,
        help="warp every frame to the painted frame, instead of the painted frame to the others",
    )
    parser.set_defaults(run=run)


def run(arguments: argparse.Namespace) -> None:
    """Write the export and print a summary. Raises :class:`everypoint.errors.EverypointError`."""
    from everypoint.base.artifacts.users_files import writing

    if arguments.out.is_file() and arguments.out.resolve() == arguments.source.resolve():
        raise InputError(f"{arguments.out} already exists", "it is the source", "name another file to write")
    if arguments.format in CAMERAS:
        summary = _export_cameras(arguments)
    else:
        _check_options(arguments)
        is_project = arguments.format == LABELS  # into which labels are merged
        with contextlib.nullcontext() if is_project else writing(arguments.out, overwrite=arguments.overwrite):
            summary = _export_stmaps(arguments) if arguments.format == STMAP else _export_tracks(arguments)
    print(f"{arguments.out}: {summary}")


def _check_options(arguments: argparse.Namespace) -> None:
    """Raise :class:`InputError` for an option that does not apply to the format."""
    from everypoint.base.artifacts.recordings import part_files
    from everypoint.data.video.sources.beside import is_labels, labels_advice

    maps, saved = arguments.format == STMAP, arguments.source.suffix == ".npz"
    if (sharded := is_dataset(arguments.source)) and (maps or arguments.clip is None):
        cure = "name the clip's video instead" if maps else "choose one with --clip NAME"
        raise InputError(f"{arguments.source} is a data set of many clips", cure=cure)
    if is_labels(arguments.source):
        cure = f"{labels_advice(arguments.source)}, then export the tracks.npz in the results"
        cure = "export the tracks.npz beside it" if arguments.source.name == "tracks.csv" else cure
        raise InputError(f"{arguments.source} cannot be written as {arguments.format}", "it is not a tracks.npz", cure)
    if not (maps or saved or sharded or part_files(arguments.source)):
        cure = f"run `everypoint run {arguments.source}`, then export the tracks.npz in its results"
        raise InputError(f"{arguments.source} cannot be written as {arguments.format}", "it is not a tracks.npz", cure)
    numbered = maps or (arguments.format != TAPVID3D and (FORMATS | DERIVED)[arguments.format].first is not None)
    applies = {"first": numbered, "limit": numbered and not maps, "ids": not maps, "stabilise": maps}
    applies |= dict.fromkeys(("start", "max_frames", "frame"), maps and not saved)
    applies |= dict.fromkeys(("clip", "preset"), sharded)
    applies["scorer"] = arguments.format == "deeplabcut"
    applies |= dict.fromkeys(("measure", "video", "corners", "perspective"), False) | {"group": not maps}
    if arguments.format in DERIVED:
        applies |= {"limit": False} | dict.fromkeys(DERIVED[arguments.format].options, True)
    for name, fits in applies.items():
        if getattr(arguments, name) is not None and not fits:
            if name in ("clip", "preset"):
                raise InputError(f"{arguments.source} has no results of a run with shards", cure=f"omit --{name}")
            option, target = "--" + name.replace("_", "-"), "saved dense tracks" if maps and saved else arguments.format
            raise InputError(f"{option} does not apply to {target}", cure="omit it")


def _source_tracks(arguments: argparse.Namespace) -> Tracks:
    from everypoint.base.artifacts.stored_tracks import load_tracks

    if arguments.clip is None:
        return load_tracks(arguments.source)
    from everypoint.dataset.dataset import open_dataset

    return open_dataset(arguments.source, arguments.preset)[arguments.clip].unrolled()


def _export_tracks(arguments: argparse.Namespace) -> str:
    from everypoint.applications.exports import formats
    from everypoint.applications.exports.cameras import save_tapvid3d
    from everypoint.applications.exports.derived import write_derived
    from everypoint.config.load import read_measure

    limit = LIMIT if arguments.limit is None else arguments.limit
    if limit < 1:
        raise InputError(f"--limit must be 1 or more, not {limit}")
    tracks = formats.chosen(_source_tracks(arguments), arguments.ids or ())
    tracks = tracks.group(arguments.group) if arguments.group else tracks
    if arguments.format == TAPVID3D:
        return save_tapvid3d(arguments.out, tracks)
    if arguments.format in DERIVED:
        xy = arguments.corners
        given = vars(arguments) | {
            "measure": read_measure(arguments.measure),
            "corners": xy and [xy[n : n + 2] for n in (0, 2, 4, 6)],
        }
        options = {name: given[name] for name in DERIVED[arguments.format].options}
        return write_derived(tracks, arguments.out, arguments.format, **options)
    options = {"first": arguments.first, "limit": limit, "scorer": arguments.scorer}
    return sentence(formats.write(tracks, arguments.out, arguments.format, **options))


def _export_cameras(arguments: argparse.Namespace) -> str:
    import everypoint

    for name in (*OF_TRACKS, *(() if arguments.format == BLENDER_CAMERA else ("first",))):
        if getattr(arguments, name) is not None:
            raise InputError(f"--{name.replace('_', '-')} does not apply to {arguments.format}", cure="omit it")
    geometry = everypoint.load_geometry(arguments.source)
    return geometry.export(
        arguments.format, arguments.out, arguments.frame, arguments.first, overwrite=arguments.overwrite
    )


def _export_stmaps(arguments: argparse.Namespace) -> str:
    import everypoint
    from everypoint.applications.exports.stmap import check_stmaps

    check_stmaps(arguments.out)
    if arguments.source.suffix == ".npz":
        dense = everypoint.load_dense(arguments.source)
    else:
        given = {name: getattr(arguments, name) for name in ("start", "max_frames")}
        frames = {name: value for name, value in given.items() if value is not None}
        dense = everypoint.open_clip(arguments.source, **frames).dense(arguments.frame or 0)
    first = 1 if arguments.first is None else arguments.first
    dense.export_stmaps(arguments.out, first=first, stabilise=bool(arguments.stabilise))
    return f"{len(dense)} STMaps of frame {dense.frame}"


def sentence(written: tuple[int, int, int]) -> str:
    """Describe in words what an export contains and leaves out."""
    count, total, unseen = written
    text = f"{count} of {total} tracks" if count < total else f"{count} track{'s' if count != 1 else ''}"
    if unseen:
        text += f", {unseen} are never visible"
    left = total - unseen
    return text + (f"; chosen evenly, use --limit {left} to write all" if count < left else "")
