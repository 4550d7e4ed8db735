"""``everypoint live``: follow points in a camera or a playing file, in the browser."""

from __future__ import annotations

import argparse
import os
import signal
import sys
import threading
import traceback
from pathlib import Path
from typing import TYPE_CHECKING

from everypoint import __version__
from everypoint.base.host import system
from everypoint.errors import ConfigError, EverypointError
from everypoint.interfaces.viewer.serving import add_page_arguments, serve, shown_frames

if TYPE_CHECKING:
    from starlette.applications import Starlette

    from everypoint.interfaces.viewer.live.session import Session
    from everypoint.interfaces.viewer.live.sources import Source


def register(subparsers: argparse._SubParsersAction) -> None:
    """Add the command ``live``."""
    parser = subparsers.add_parser(
        "live",
        help="follow points in a camera or a playing file, in the browser",
        description="Opens a page that only this machine can reach. Click points on the moving picture, and record "
        "their tracks. If tracking falls behind, it skips frames.",
    )
    add = parser.add_argument
    add("source", metavar="SOURCE", help="a camera's number (0 is the first) or device, a video, or a folder of images")
    add("--grid", type=int, metavar="N", help="start with a grid that has N points along the longer side")
    add("--refill", action="store_true", help="keep the grid filled, and end points that stay occluded")
    add("--record", action="store_true", help="record from the first frame on, without waiting for the page")
    add("--out", type=Path, default="recordings", metavar="FOLDER", help="folder for recordings (default: recordings)")
    add("--preset", default="live", metavar="NAME", help="live, or a causal plug-in (default: live)")
    add("--paused", action="store_true", help="hold a file at its first frame until you press Play")
    add("--loop", action="store_true", help="repeat a file; its frame numbers keep rising")
    add_page_arguments(parser)
    parser.set_defaults(run=run)


def run(arguments: argparse.Namespace) -> None:
    """Serve the page until Ctrl-C. Raises :class:`EverypointError`."""
    os.environ.setdefault("OPENCV_LOG_LEVEL", "OFF")  # each of its back-ends would complain about a missing camera
    import everypoint.pipeline.jobs.startup  # noqa: F401
    from everypoint.config.load import checked
    from everypoint.config.tracking.stream import StreamOptions

    if arguments.grid is not None:
        checked(StreamOptions, {"grid": arguments.grid}, arguments.prog)
    session = _session(_source(arguments), arguments)

    def application(token: str, ticket: str) -> Starlette:
        from everypoint.interfaces.viewer.live.server import make_server

        threading.Thread(target=session.run, args=[lambda: _warm_up(arguments.preset)], daemon=True).start()
        return make_server(session, token, ticket, grid=arguments.grid, autoplay=not arguments.paused)

    try:
        if arguments.record:
            session.edit(session.record, True)
            session.edit(session.play, not arguments.paused)
        serve(session.source.name, application, lambda *_: _end(session), arguments)
    finally:
        session.recorder.stop()


def _source(arguments: argparse.Namespace) -> Source:
    from everypoint.config.sections import FramesOptions
    from everypoint.interfaces.viewer.live.sources import Camera, Playback, camera_device

    frames, device = shown_frames(arguments), camera_device(arguments.source)
    if device is None:
        return Playback(Path(arguments.source), frames or FramesOptions.model_validate({}), loop=arguments.loop)
    if frames or arguments.paused or arguments.loop:
        raise ConfigError("--start, --max-frames, --paused and --loop apply only to files", f"{device} is a camera")
    return Camera(device)


def _session(source: Source, arguments: argparse.Namespace) -> Session:
    from everypoint.interfaces.viewer.live.recorder import Recorder
    from everypoint.interfaces.viewer.live.session import Session
    from everypoint.stream import Stream

    for warning in source.warnings:
        print(f"{source.name}: {warning}", file=sys.stderr)
    stream = Stream(arguments.preset, grid=arguments.grid, refill=arguments.refill)
    meta = source.meta | {"everypoint": __version__, "preset": arguments.preset}
    return Session(source, stream, Recorder(arguments.out, source.fps, meta))


def _warm_up(preset: str) -> None:
    """Compile the tracker's loops on noise, so that the source does not run on meanwhile."""
    import numpy as np

    from everypoint.stream import Stream

    stream = Stream(preset, grid=2)
    for frame in np.random.default_rng(0).integers(0, 256, (2, 256, 256, 3), np.uint8).repeat(2, axis=0):
        stream.step(frame)


def _end(session: Session) -> None:
    """Save the recording, and end the process without waiting for the tracker or the camera."""
    for number in system.STOPS:  # a second Ctrl-C must not interrupt the saving
        signal.signal(number, signal.SIG_IGN)
    code = 1
    try:
        session.recorder.stop()
        code = int(bool(session.state.error))
    except EverypointError as error:
        print(f"everypoint: {error}", file=sys.stderr)
    except Exception:  # noqa: BLE001 (os._exit would hide it)
        traceback.print_exc()
    finally:
        os._exit(code)
