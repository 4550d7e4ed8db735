"""The addresses of the live page. A frame is sent together with its points, so that the two always match."""

import base64
from collections.abc import Callable
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from pydantic import TypeAdapter
from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from everypoint.base.artifacts.stored_tracks import DOUBTFUL
from everypoint.config.tracking.stream import StreamOptions
from everypoint.interfaces.viewer.live.base import Frame
from everypoint.interfaces.viewer.live.playback import Playback
from everypoint.interfaces.viewer.live.session import Session, State
from everypoint.interfaces.viewer.server import FILES, file_routes, guarded

PAGE = Path(__file__).with_name("page")
MAX_SIDE_PX, JPEG_QUALITY = 1920, 80  # of the picture on the page
BAD_PICTURE = "The picture is {}. The points wait until it recovers."


def make_server(
    session: Session, token: str, ticket: str = "", *, grid: int | None = None, autoplay: bool = True
) -> Starlette:
    """The application of a session. With ``autoplay``, a file starts when a page gets its first frame."""

    def state(request: Request) -> Response:
        nonlocal autoplay
        found = session.state_after(request.path_params["version"] - 1)
        if autoplay and found.frame:
            autoplay = False
            session.edit(lambda: session.play(not session.state.ended))  # opening the page replays nothing
        return JSONResponse(_state_data(session, found), headers={"Cache-Control": "no-store"})

    def edit(path: str, method: Callable[..., None], types: Any) -> Route:
        """The route whose body is a list of the method's arguments."""
        arguments = TypeAdapter(types)

        async def endpoint(request: Request) -> Response:
            await run_in_threadpool(session.edit, method, *arguments.validate_json(await request.body()))
            return JSONResponse(None)

        return Route(path, endpoint, methods=["POST"])

    routes = [
        *file_routes(FILES | {path.name: path for path in PAGE.iterdir()}),
        Route("/state/{version:int}", state),  # this version or a later one
        edit("/add", session.add, tuple[list[tuple[float, float]], int]),
        edit("/grid", lambda: session.add_grid(grid or StreamOptions().grid), tuple[()]),
        edit("/remove", session.remove, tuple[list[int]]),
        edit("/play", session.play, tuple[bool]),
        edit("/every-frame", session.track_every_frame, tuple[bool]),
        edit("/keep-video", session.keep_video, tuple[bool]),
        edit("/record", session.record, tuple[bool]),
    ]
    return guarded(routes, token, ticket)


def _state_data(session: Session, state: State) -> dict[str, Any]:
    source, found = session.source, state.positions
    seen = found.visible * np.where(found.confidence < DOUBTFUL, 2, 1)  # as in player.js
    notices = state.problem and BAD_PICTURE.format(state.problem), source.notice
    return state._asdict() | {
        "frame": state.frame and _frame_data(state.frame),
        "positions": {"ids": found.ids.tolist(), "xy": found.xy.astype(float).round(2).tolist(), "seen": seen.tolist()},
        "names": session.queries.names(found.ids),
        "name": source.name,
        "notice": "" if state.ended else " ".join(filter(None, notices)),
        "canReplay": session.can_replay,
        "everyFrame": session.every_frame,
        "keepsVideo": session.recorder.keeps_video,
        "aspect": source.meta.get("pixel_aspect", 1),
        "playing": source.playing.is_set() if isinstance(source, Playback) else None,
        "recording": session.recorder.is_recording,
        "status": session.recorder.status,
    }


def _frame_data(frame: Frame) -> dict[str, Any]:
    image, size = frame.image, frame.image.shape[:2]
    if (scale := MAX_SIDE_PX / max(size)) < 1:
        image = cv2.resize(image, None, fx=scale, fy=scale)
    _, jpeg = cv2.imencode(".jpg", cv2.cvtColor(image, cv2.COLOR_RGB2BGR), [cv2.IMWRITE_JPEG_QUALITY, JPEG_QUALITY])
    return {
        "number": frame.number,
        "seconds": frame.seconds,
        "size": size,
        "jpeg": base64.b64encode(jpeg.data).decode(),
    }
