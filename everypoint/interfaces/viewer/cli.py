"""``everypoint view``: look at tracks, click points and correct them, in the browser."""

from __future__ import annotations

import argparse
import os
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Sequence
    from tempfile import TemporaryDirectory

    from uvicorn import Server

    from everypoint.config.sections import FramesOptions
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
        help="a folder of results, a video, a folder of videos, or an .slp of SLEAP (default: results)",
    )
    parser.add_argument("--clip", metavar="NAME", help="the clip to show, of the results of a run with shards")
    parser.add_argument(
        "--preset",
        metavar="NAME",
        help="the preset or plug-in that tracks clicks, with a run's options if results are open (default: quick)",
    )
    parser.add_argument("--start", type=int, default=0, metavar="N", help="first frame to show, from 0 (default: 0)")
    parser.add_argument("--max-frames", type=int, metavar="N", help="show at most N frames (default: all)")
    parser.add_argument(
        "--cache",
        type=float,
        metavar="GB",
        help="cache up to this many GB of points and tracks, in the folder EVERYPOINT_ASSETS or "
        "your cache folder (default: 5; 0: no cache)",
    )
    parser.add_argument("--port", type=int, default=0, metavar="N", help="port of the page (default: any free one)")
    parser.add_argument("--no-browser", action="store_true", help="only print the address of the page")
    parser.set_defaults(run=run)


def run(arguments: argparse.Namespace) -> None:
    """Serve the page until Ctrl-C. Raises :class:`everypoint.errors.EverypointError`."""
    import secrets
    import signal
    import socket
    import webbrowser

    import everypoint.pipeline.jobs.startup  # noqa: F401
    from everypoint.base.host import system
    from everypoint.errors import ResourceError
    from everypoint.interfaces.viewer.videos import find_videos, with_preset

    videos = find_videos(_path(arguments), _frames(arguments))
    if arguments.preset:
        videos = with_preset(videos, arguments.preset)
    token, ticket = secrets.token_urlsafe(24), secrets.token_urlsafe(24)
    # Only with the protocol named does asyncio set TCP_NODELAY, without which small answers may be held back.
    with socket.socket(proto=socket.IPPROTO_TCP) as listening:
        if not system.WINDOWS:  # where it would let two servers have the same port
            listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            listening.bind(("127.0.0.1", arguments.port))
        except OSError as error:
            what = f"port {arguments.port} cannot be used"
            raise ResourceError(what, str(error), "choose another one, or omit --port") from error
        listening.listen()
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, _end)  # the server takes over when it has started
        address, count = f"http://127.0.0.1:{listening.getsockname()[1]}", len(videos)
        print(f"{count} video{'s' if count > 1 else ''}: {address}/{token}/\nPress Ctrl-C to end.", flush=True)
        if not arguments.no_browser:
            webbrowser.open(f"{address}/{ticket}")
        _server(videos, token, ticket, arguments.cache).run(sockets=[listening])


def _path(arguments: argparse.Namespace) -> Path:
    """What the user has named, or a temporary folder with the results of one clip of a data set."""
    from everypoint.pipeline.dataset.layout import is_dataset

    if arguments.clip is None and not is_dataset(arguments.path):
        return arguments.path
    import tempfile

    from everypoint.pipeline.dataset.unpacking import unpack_clip

    _temporary.append(folder := tempfile.TemporaryDirectory(prefix="everypoint-", ignore_cleanup_errors=True))
    return unpack_clip(arguments.path, arguments.clip, Path(folder.name))


def _server(videos: Sequence[Video], token: str, ticket: str, gigabytes: float | None) -> Server:
    """The server of the page. It loads while the browser starts."""
    import uvicorn

    from everypoint.interfaces.viewer.kept import GIGABYTES
    from everypoint.interfaces.viewer.opened import Opened
    from everypoint.interfaces.viewer.server import make_server

    pages = make_server(videos, token, ticket, lambda of: Opened(of, GIGABYTES if gigabytes is None else gigabytes))
    server = uvicorn.Server(uvicorn.Config(pages, log_level="warning", server_header=False))
    server.handle_exit = _end  # type: ignore[method-assign]
    return server


def _frames(arguments: argparse.Namespace) -> FramesOptions | None:
    """Which frames are shown; None: all."""
    if not arguments.start and arguments.max_frames is None:
        return None
    from everypoint.config.load import checked
    from everypoint.config.sections import FramesOptions

    return checked(FramesOptions, {"start": arguments.start, "max_frames": arguments.max_frames}, "everypoint view")


def _end(*_: object) -> None:
    """End at once with all child processes, whatever is being computed or answered. Nothing is lost."""
    import multiprocessing

    try:
        for child in multiprocessing.active_children():
            child.kill()
        for folder in _temporary:
            folder.cleanup()
    finally:  # also while another thread is starting the exact tracker, which ends by itself then
        os._exit(0)
