"""``everypoint view``: look at tracks, click points and correct them, in the browser."""

from __future__ import annotations

import argparse
import os
from pathlib import Path
from typing import TYPE_CHECKING

from everypoint.interfaces.viewer.serving import add_page_arguments, serve, shown_frames

if TYPE_CHECKING:
    from collections.abc import Sequence
    from tempfile import TemporaryDirectory

    from starlette.applications import Starlette

    from everypoint.interfaces.viewer.videos import Video

_temporary: list[TemporaryDirectory[str]] = []  # the process ends without Python's own cleaning up


def register(subparsers: argparse._SubParsersAction) -> None:
    """Add the command ``view``."""
    parser = subparsers.add_parser(
        "view",
        help="look at tracks, click points and correct them, in the browser",
        description="Opens a page that only this machine can reach. Videos need no results: click a point, and its "
        "track appears.",
    )
    parser.add_argument(
        "path",
        type=Path,
        nargs="?",
        default=Path("results"),
        metavar="RESULTS or VIDEO",
        help="a project, a folder of results, a video, a folder of videos, or an .slp of SLEAP (default: results)",
    )
    parser.add_argument("--join", nargs="+", metavar="FILE", help="instead: show these files as one recording")
    parser.add_argument("--clip", metavar="NAME", help="the clip to show, of the results of a run with shards")
    parser.add_argument(
        "--preset",
        metavar="NAME",
        help="the preset or plug-in that tracks clicks, with a run's options if results are open (default: quick)",
    )
    parser.add_argument(
        "--cache",
        type=float,
        metavar="GB",
        help="cache up to this many GB of points and tracks, in the folder EVERYPOINT_ASSETS or "
        "your cache folder (default: 5; 0: no cache)",
    )
    add_page_arguments(parser)
    parser.set_defaults(run=run)


def run(arguments: argparse.Namespace) -> None:
    """Serve the page until Ctrl-C. Raises :class:`everypoint.errors.EverypointError`."""
    import everypoint.pipeline.jobs.startup  # noqa: F401
    from everypoint.interfaces.viewer.meant import has_videos
    from everypoint.interfaces.viewer.stored_meta import has_results
    from everypoint.interfaces.viewer.videos import find_videos, joined_video, with_preset, with_untracked

    frames = shown_frames(arguments)
    path = None if arguments.join else _path(arguments)
    videos = find_videos(path, frames) if path else [joined_video(arguments.join, frames)]
    if videos[0].results and has_videos(arguments.path) and not has_results(arguments.path):
        videos = with_untracked(videos, arguments.path)
    if arguments.preset:
        videos = with_preset(videos, arguments.preset)
    title = f"{len(videos)} video{'s' if len(videos) > 1 else ''}"
    serve(title, lambda token, ticket: _application(videos, path, token, ticket, arguments.cache), _end, arguments)


def _path(arguments: argparse.Namespace) -> Path:
    """What the user has named or meant, or a temporary folder with the results of one clip of a data set."""
    from everypoint.dataset.layout import is_dataset
    from everypoint.interfaces.viewer.meant import results_meant

    path = results_meant(arguments.path, of_project=shown_frames(arguments) is None) or arguments.path
    if arguments.clip is None and not is_dataset(path):
        return path
    import tempfile

    from everypoint.dataset.unpacking import unpack_clip

    _temporary.append(folder := tempfile.TemporaryDirectory(prefix="everypoint-", ignore_cleanup_errors=True))
    return unpack_clip(path, arguments.clip, Path(folder.name))


def _application(
    videos: Sequence[Video], path: Path | None, token: str, ticket: str, gigabytes: float | None
) -> Starlette:
    from everypoint.interfaces.viewer.kept import GIGABYTES
    from everypoint.interfaces.viewer.opened import Opened
    from everypoint.interfaces.viewer.server import make_server

    limit = GIGABYTES if gigabytes is None else gigabytes
    return make_server(videos, token, ticket, lambda video: Opened(video, limit), path)


def _end(*_: object) -> None:
    """End at once, whatever is being computed or answered. Nothing is lost, and the exact tracker ends by itself."""
    try:
        for folder in _temporary:
            folder.cleanup()
    finally:
        os._exit(0)
