"""``everypoint live``: follow points in a camera, a stream or a playing file, for a page or another program."""

import argparse
import errno
import math
import os
import signal
import sys
import threading
import traceback
from pathlib import Path
from typing import TYPE_CHECKING

from everypoint import __version__
from everypoint.base.host import system
from everypoint.errors import ConfigError, EverypointError, InputError, ResourceError, shown
from everypoint.interfaces.viewer.serving import add_page_arguments, serve

if TYPE_CHECKING:
    from starlette.applications import Starlette

    from everypoint.interfaces.viewer.live.session import Session

RECONNECT_SECONDS = 30


def register(subparsers: argparse._SubParsersAction) -> None:
    """Add the command ``live``."""
    parser = subparsers.add_parser(
        "live",
        help="follow points in a camera, a network stream or a playing file",
        description="Opens a page that only this machine can reach. Click points on the moving picture, and record "
        "their tracks, or send them to another program. If tracking falls behind, it skips frames.",
    )
    add = parser.add_argument
    add(
        "source",
        metavar="SOURCE",
        help="a camera's number (0 is the first) or device; an rtsp:// or http:// address, or env:NAME for the one in "
        "that environment variable; a pipe, or - for standard input; a video, or a folder of images",
    )
    add("--queries", type=Path, metavar="FILE", help="start the points of this table, with the columns t, x, y and id")
    add("--grid", type=int, metavar="N", help="start with a grid that has N points along the longer side")
    add("--refill", action="store_true", help="keep the grid filled, and end points that stay occluded")
    add("--record", action="store_true", help="record from the first frame on, without waiting for the page")
    add("--keep-video", action="store_true", help="save the video of each recording too, for view and run")
    add("--out", type=Path, default="recordings", metavar="FOLDER", help="folder for recordings (default: recordings)")
    add("--preset", default="live", metavar="NAME", help="live, or a stateful plug-in (default: live)")
    add("--paused", action="store_true", help="hold a file at its first frame until you press Play")
    add("--loop", action="store_true", help="repeat a file; its frame numbers keep rising")
    add("--every-frame", action="store_true", help="let a file or a pipe wait for the tracker, and skip no frame")
    add("--size", metavar="WxH", help="the size to request from a camera, such as 1280x720")
    add("--fps", type=float, help="the rate to request from a camera; for an address or a pipe, it replaces the times")
    add(
        "--reconnect",
        type=float,
        metavar="SECONDS",
        help=f"how long to wait for a lost camera (default: {RECONNECT_SECONDS} with --no-page, else without end)",
    )
    add("--json", action="store_true", help="print one line of JSON per tracked frame; messages go to standard error")
    add("--no-page", action="store_true", help="serve no page, start at once, and end with the source")
    add_page_arguments(parser)
    parser.set_defaults(run=run)


def run(arguments: argparse.Namespace) -> None:
    """Track until Ctrl-C, or without a page until the source ends. Raises :class:`EverypointError`."""
    os.environ.setdefault("OPENCV_LOG_LEVEL", "OFF")  # each of its back-ends would complain about a missing camera
    os.environ.setdefault("OPENCV_VIDEOIO_MSMF_ENABLE_HW_TRANSFORMS", "0")  # with them, Windows may open for minutes
    import everypoint.pipeline.jobs.startup  # noqa: F401

    _check(arguments)
    session = _session(arguments)
    tracking = threading.Thread(target=session.run, args=[lambda: _warm_up(arguments.preset)], daemon=True)

    def application(token: str, ticket: str) -> Starlette:
        from everypoint.interfaces.viewer.live.server import make_server

        tracking.start()
        return make_server(session, token, ticket, grid=arguments.grid, autoplay=not arguments.paused)

    try:
        session.edit(session.track_every_frame, arguments.every_frame)
        session.edit(session.record, arguments.record)
        session.edit(session.play, (arguments.record or arguments.json) and not arguments.paused)
        if session.lines:
            session.lines.start(lambda error: _end_without_reader(session, error))
        if arguments.no_page:
            _run_without_page(session, tracking)
        else:
            serve(session.source.name, application, lambda *_: _end(session), arguments)
    finally:
        session.recorder.stop()


def _check(arguments: argparse.Namespace) -> None:
    """Refuse mistakes before a camera is opened."""
    from everypoint.config.load import checked
    from everypoint.config.tracking.stream import StreamOptions

    if arguments.grid is not None:
        checked(StreamOptions, {"grid": arguments.grid}, arguments.prog)
    if arguments.queries and not arguments.queries.is_file():
        raise InputError(f"there is no file {shown(arguments.queries)}")
    if not arguments.no_page:
        return
    if arguments.paused or arguments.port:
        raise ConfigError("--paused and --port need the page", cure="omit them, or --no-page")
    if arguments.keep_video and not arguments.record:
        raise ConfigError("--keep-video applies to recordings", cure="add --record")
    if not (arguments.json or arguments.record):
        raise ConfigError("with --no-page, the positions would go nowhere", cure="add --json or --record")
    if not (arguments.grid or arguments.refill or arguments.queries):
        raise ConfigError("with --no-page, there would be no points", cure="add --grid or --queries")


def _session(arguments: argparse.Namespace) -> Session:
    from everypoint.interfaces.viewer.live.json_lines import BACKLOG_BYTES, EVERY_FRAME_BACKLOG_BYTES, LineWriter
    from everypoint.interfaces.viewer.live.recorder import Recorder
    from everypoint.interfaces.viewer.live.session import Session
    from everypoint.interfaces.viewer.live.sources import open_source
    from everypoint.stream import Stream

    lines = None
    if arguments.json:
        lines = LineWriter(os.dup(1), EVERY_FRAME_BACKLOG_BYTES if arguments.every_frame else BACKLOG_BYTES)
        os.dup2(2, 1)  # all other output goes to standard error, also that of plug-ins and drivers
    stream = Stream(arguments.preset, grid=arguments.grid, refill=arguments.refill)
    source = open_source(arguments, RECONNECT_SECONDS if arguments.no_page else math.inf)
    for warning in source.warnings:
        print(f"{source.name}: {warning}", file=sys.stderr)
    meta = {"everypoint": __version__, "preset": arguments.preset}
    recorder = Recorder(arguments.out, source, meta, keeps_video=arguments.keep_video)
    return Session(source, stream, recorder, arguments.queries, lines)


def _run_without_page(session: Session, tracking: threading.Thread) -> None:
    stops = [number for number in system.STOPS if signal.getsignal(number) != signal.SIG_IGN]  # as under nohup
    with system.handling(stops, lambda *_: _end(session)):
        tracking.start()
        while tracking.is_alive() and not session.state.ended:
            tracking.join(0.2)  # on Windows, a wait without a timeout would hold back Ctrl-C
        if session.lines:
            session.lines.close()
        if (state := session.state).tracked:
            print(f"{session.source.name}: {state.tracked} frames tracked, {state.skipped} skipped", file=sys.stderr)
        _end(session)


def _warm_up(preset: str) -> None:
    """Compile the tracker's loops on noise, so that the source does not run on meanwhile."""
    import numpy as np

    from everypoint.stream import Stream

    stream = Stream(preset, grid=2)
    first, other = np.random.default_rng(0).integers(0, 256, (2, 256, 256, 3), np.uint8)
    for frame in (first, first, other, other, np.rot90(first)):  # the last makes it search the points that it has lost
        stream.step(frame)


def _end_without_reader(session: Session, error: OSError) -> None:
    """End the process because the lines cannot be written. A reader that has had enough is no failure."""
    if error.errno not in (errno.EPIPE, errno.EINVAL):  # Windows reports EINVAL
        session.edit(session.end, ResourceError("cannot write the positions", error.strerror or ""))
    _save_and_exit(session)


def _end(session: Session) -> None:
    """End the process from the main thread."""
    for number in system.STOPS:  # a second Ctrl-C must not interrupt the saving
        signal.signal(number, signal.SIG_IGN)
    _save_and_exit(session)


def _save_and_exit(session: Session) -> None:
    """Save the recording, and end the process without waiting for the tracker or the camera."""
    code = 1
    try:
        session.recorder.stop()
        code = int(bool(session.state.error))
    except EverypointError as error:
        print(f"everypoint: {error}", file=sys.stderr)
    except Exception:  # noqa: BLE001 (os._exit would hide it)
        traceback.print_exc()
    finally:
        session.source.stop()
        os._exit(code)
