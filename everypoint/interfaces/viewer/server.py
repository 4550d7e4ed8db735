"""The server of the page. Every address begins with a random token, and only requests to this machine are answered.

The token is no cookie, because all ports of a machine share their cookies. Frames are sent as images, because a video
element does not guarantee which frame it shows.
"""

from __future__ import annotations

import functools
import json
import re
import urllib.parse
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from concurrent.futures import CancelledError
from pathlib import Path
from typing import Any, BinaryIO

from pydantic import ValidationError
from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.datastructures import MutableHeaders
from starlette.exceptions import HTTPException
from starlette.middleware import Middleware
from starlette.middleware.trustedhost import TrustedHostMiddleware
from starlette.requests import Request
from starlette.responses import (
    JSONResponse,
    PlainTextResponse,
    RedirectResponse,
    Response,
    StreamingResponse,
)
from starlette.routing import Mount, Route
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from everypoint.applications.report.player import track_data
from everypoint.config.applications.exports import DERIVED, FORMATS, PROGRAMS, STMAP
from everypoint.data.points.table import MOST_MB
from everypoint.data.video.paths import shown
from everypoint.errors import EverypointError, InputError
from everypoint.interfaces.viewer.beside import opened_data
from everypoint.interfaces.viewer.editing import ROUTES, Asked
from everypoint.interfaces.viewer.frames import picture_of
from everypoint.interfaces.viewer.open_videos import OpenVideos
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.python_code import shown_as_python
from everypoint.interfaces.viewer.sent import (
    TEMPLATES,
    SentExport,
    SentFollow,
    SentStudy,
    news_data,
    tracks_data,
)
from everypoint.interfaces.viewer.snapshot import OutdatedError
from everypoint.interfaces.viewer.take_away import stmaps, taken
from everypoint.interfaces.viewer.tools.study import study_data
from everypoint.interfaces.viewer.tracking.colours import Colours
from everypoint.interfaces.viewer.videos import Video

PAGE = Path(__file__).with_name("page")
PLAYER = PAGE.parents[2] / "applications" / "report" / "templates" / "player.js"  # which the report uses, too
FILES = {path.name: path for path in (*PAGE.iterdir(), PLAYER)}
TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript"}
HOSTS = ("127.0.0.1", "localhost")  # a page of another name that leads here is not ours
MOST_KEPT = 2**25  # bytes of the page's state
HEADERS = {
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
    "img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    "Referrer-Policy": "no-referrer",
    "X-Content-Type-Options": "nosniff",
}
KEEP = {"Cache-Control": "private, max-age=86400"}  # the next start has other addresses


def make_server(
    videos: Sequence[Video],
    token: str,
    ticket: str = "",
    open_video: Callable[[Video], Opened] = Opened,
    run: Path | None = None,
) -> Starlette:
    """The application that serves the page for these videos at ``/TOKEN/``.

    ``/TICKET`` leads there once. A browser is started with that address, because other users of the machine can see the
    arguments of a process. The other arguments are those of :class:`OpenVideos`.
    """
    open_videos = OpenVideos(videos, open_video, run)
    open_videos.get(0)  # which the page shows first: it is read while the browser starts
    pages, one = Pages(open_videos), "/videos/{video}"
    routes = [
        *file_routes(FILES),
        Route("/videos", pages.names),
        Route(one, pages.state),
        Route(one + "/frames/{t:int}.{suffix}", pages.frame),
        Route(one + "/originals/{t:int}.{suffix}", functools.partial(pages.frame, original=True)),
        Route(one + "/results/{preset}", pages.results),
        Route(one + "/results/{preset}/depth/{t:int}.png", pages.depth),
        Route(one + "/results/{preset}/supervision/{frame:int}/{t:int}", pages.supervision),
        Route(one + "/truth", pages.truth),
        Route(one + "/mask/{t:int}", pages.masked),
        *(Route(one + path, pages.answering(answer), methods=[method]) for method, path, answer in ROUTES),
        Route(one + "/labels", pages.labels, methods=["POST"]),
        Route(one + "/dense/{frame:int}", pages.dense),
        Route(one + "/dense/{frame:int}/{t:int}.png", pages.colours),
        Route(one + "/dense/{frame:int}/stmaps", pages.stmaps, methods=["POST"]),
        Route(one + "/kept", pages.keep, methods=["POST"]),
        Route(one + "/follow", pages.follow, methods=["POST"]),
        Route(one + "/study", pages.study, methods=["POST"]),
        Route(one + "/templates", pages.templates, methods=["GET", "POST"]),
        Route(one + "/python", pages.python, methods=["POST"]),
        Route(one + "/export", pages.export, methods=["POST"]),
    ]
    return guarded(routes, token, ticket)


def guarded(routes: Sequence[Route], token: str, ticket: str = "") -> Starlette:
    """The application that answers these routes below ``/TOKEN/``, to this machine only and with :data:`HEADERS`."""
    return Starlette(
        routes=[Mount(f"/{token}", routes=routes), *([Route(f"/{ticket}", _once(f"/{token}/"))] if ticket else [])],
        middleware=[
            Middleware(TrustedHostMiddleware, allowed_hosts=HOSTS),
            Middleware(_safely),
        ],
        exception_handlers={EverypointError: _refused, ValidationError: _refused, CancelledError: _stopped},
    )


def file_routes(files: Mapping[str, Path]) -> list[Route]:
    """The routes of a page, ``index.html``, and of its scripts and styles."""

    async def file(request: Request) -> Response:  # reading it takes less time than changing to a thread
        path = files.get(request.path_params.get("file", "index.html"))
        if path is None:
            raise HTTPException(404)
        return Response(path.read_bytes(), media_type=TYPES.get(path.suffix))

    return [Route("/", file), Route("/page/{file}", file)]


class Pages:
    """What each address answers. Functions without ``async`` run in threads, so a slow one holds up no other."""

    def __init__(self, videos: OpenVideos) -> None:
        self._videos = videos

    def _address(self, request: Request) -> tuple[int, int | None]:
        """The number of the video in an address, and its version if it has one: ``3`` or ``3-1``."""
        found = re.fullmatch(r"([0-9]{1,9})(?:-([0-9]{1,9}))?", request.path_params["video"])
        if found is None or int(found[1]) >= len(self._videos.videos):
            raise HTTPException(404)
        return int(found[1]), None if found[2] is None else int(found[2])

    def _video(self, request: Request) -> Opened:
        """The video in the address, opened if necessary. It has the frames that the address names."""
        video, numbers = self._videos.get(*self._address(request)), request.path_params
        if any(numbers[name] >= video.meta.frames for name in ("frame", "t") if name in numbers):
            raise HTTPException(404)
        return video

    def names(self, _: Request) -> Response:
        """The names of all videos, in the order of their numbers, and the formats of exports."""
        self._videos.add_finished()
        names = {"videos": [video.name for video in self._videos.videos], "formats": [*FORMATS, STMAP, *DERIVED]}
        return JSONResponse(names | {"programs": PROGRAMS})

    def state(self, request: Request) -> Response:
        """How far a video is opened with its latest results and, as soon as it has frames, what the page can show.

        The page asks for all else at the ``address`` of this version, so that it never mixes two, nor does its cache.
        """
        number, _ = self._address(request)
        video, version = self._videos.latest(number)
        return JSONResponse(video.state() | {"address": f"videos/{number}-{version}"})

    def frame(self, request: Request, original: bool = False) -> Response:
        """One frame as an image, at working size or at the video's own."""
        video, t, suffix = self._video(request), request.path_params["t"], request.path_params["suffix"]
        if suffix not in ("jpg", "png"):
            raise HTTPException(404)
        image = video.frame(t, f".{suffix}", original)
        return Response(image, media_type=f"image/{suffix}".replace("jpg", "jpeg"), headers=KEEP)

    def results(self, request: Request) -> Response:
        """The tracks that the workflow has made with a preset."""
        video, preset = self._video(request), request.path_params["preset"]
        if preset not in video.run.panels:
            raise HTTPException(404)
        return JSONResponse(tracks_data(video, video.run.tracks(preset)))

    def depth(self, request: Request) -> Response:
        """The pseudo-depth that the model of a preset gives a frame."""
        video, preset, t = self._video(request), request.path_params["preset"], request.path_params["t"]
        return Response(video.depth(preset, t), media_type="image/png", headers=KEEP)

    def supervision(self, request: Request) -> Response:
        """What the model of a preset has learned from between two frames."""
        video, preset, numbers = self._video(request), request.path_params["preset"], request.path_params
        video.run.model(preset)  # refuses a preset without a model, and one whose model a run has replaced
        frame = functools.partial(picture_of, video.frames)
        return JSONResponse(video.run.supervision.data(preset, numbers["frame"], numbers["t"], frame))

    def truth(self, request: Request) -> Response:
        """The annotated tracks, or null."""
        truth = self._video(request).run.truth
        return JSONResponse(truth and track_data(truth))

    def masked(self, request: Request) -> Response:
        """A grid of points (x, y) on the mask of a frame."""
        video, t = self._video(request), request.path_params["t"]
        if not video.has_mask:
            raise HTTPException(404)
        return JSONResponse(video.masked(t).tolist())

    def answering(self, answer: Callable[[Asked], Any]) -> Callable[[Request], Awaitable[Response]]:
        """The endpoint for one of :data:`ROUTES`."""

        def respond(request: Request, body: bytes) -> Response:
            found = answer(Asked(self._video(request), request.path_params, request.query_params, body))
            if isinstance(found, bytes):
                return Response(found, media_type="image/png")
            return _download(*found) if isinstance(found, tuple) else JSONResponse(found)

        async def endpoint(request: Request) -> Response:
            return await run_in_threadpool(respond, request, await request.body())

        return endpoint

    def dense(self, request: Request) -> Response:
        """Track every pixel of a frame; the answer comes when :meth:`colours` can show them."""
        video, frame, model = self._asked(request)
        number = video.meta.start + video.meta.stride * frame
        with video.tasks.running(f"Tracking every pixel of frame {number}{model and f' with {model}'}"):
            video.tracks.colours(frame, model)
        return JSONResponse(None)

    def colours(self, request: Request) -> Response:
        """The colours of one frame's pixels, where these are in another frame."""
        return Response(self._colours(request).png(request.path_params["t"]), media_type="image/png", headers=KEEP)

    def stmaps(self, request: Request) -> Response:
        """STMaps of a frame."""
        with self._video(request).tasks.running("Exporting STMaps"):
            made = stmaps(*self._asked(request))
        self._video(request).kept.keep_export(STMAP)
        return _download(*made)

    def _colours(self, request: Request) -> Colours:
        video, frame, model = self._asked(request)
        return video.tracks.colours(frame, model)

    def _asked(self, request: Request) -> tuple[Opened, int, str]:
        """The video, the frame and the model in the address; the last may be empty."""
        return self._video(request), request.path_params["frame"], request.query_params.get("model", "")

    async def labels(self, request: Request) -> Response:
        """The points in a file of labels, which is the request's body."""
        video, name, content = self._video(request), request.query_params.get("name", ""), bytearray()
        async for part in request.stream():
            content += part
            if len(content) > MOST_MB * 1e6:
                cure = "put it beside the video, or use everypoint import"
                raise InputError(f"{shown(name)} is too large", f"the page opens up to {MOST_MB} MB", cure)
        return JSONResponse(await run_in_threadpool(opened_data, video, name, bytes(content)))

    async def keep(self, request: Request) -> Response:
        """Keep the state of the page for the next time; the answer tells whether that worked."""
        state = await _json(request)
        return JSONResponse(await run_in_threadpool(self._video(request).kept.keep_page, state))

    async def follow(self, request: Request) -> Response:
        """What is new of the tracks of some points: a draft at once, later the exact ones."""
        video, asked = self._video(request), SentFollow.model_validate_json(await request.body())
        return JSONResponse(await run_in_threadpool(news_data, video, asked))

    async def python(self, request: Request) -> Response:
        """The Python code that gives the same tracks."""
        video, sent = self._video(request), SentStudy.model_validate_json(await request.body())
        return PlainTextResponse(await run_in_threadpool(shown_as_python, video, sent))

    async def export(self, request: Request) -> Response:
        """A file for another program."""
        video, sent = self._video(request), SentExport.model_validate_json(await request.body())
        with video.tasks.running("Exporting tracks"):
            made = await run_in_threadpool(taken, video, sent)
        await run_in_threadpool(video.kept.keep_export, sent.kind, sent.project)
        return JSONResponse(made) if isinstance(made, str) else _download(*made)

    async def study(self, request: Request) -> Response:
        """Curves, and the motion of a surface."""
        video, sent = self._video(request), SentStudy.model_validate_json(await request.body())
        return JSONResponse(await run_in_threadpool(study_data, video, sent))

    async def templates(self, request: Request) -> Response:
        """The groups that can be placed again, after those that are sent have been added."""
        kept = self._video(request).kept
        if request.method == "POST":
            await run_in_threadpool(kept.keep_templates, TEMPLATES.validate_json(await request.body()))
        return JSONResponse(kept.templates)


async def _json(request: Request) -> Any:
    """A value that the page sent, of a limited size; raises :class:`InputError` for any other body."""
    body = await request.body()
    try:
        if len(body) > MOST_KEPT:
            raise ValueError("it is too large")
        return json.loads(body)
    except ValueError as error:
        raise InputError("the state of the page cannot be cached", str(error)) from error


def _once(address: str) -> Callable[[Request], Response]:
    """An answer that leads to an address the first time it is asked for."""
    left = [address]

    def answer(_: Request) -> Response:
        try:
            return RedirectResponse(left.pop())
        except IndexError:
            raise HTTPException(404) from None

    return answer


def _safely(app: ASGIApp) -> ASGIApp:
    """Add :data:`HEADERS` to every answer."""

    async def answer(scope: Scope, receive: Receive, send: Send) -> None:
        async def with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                MutableHeaders(scope=message).update(HEADERS)
            await send(message)

        await app(scope, receive, with_headers)

    return answer


def _download(name: str, file: BinaryIO) -> Response:
    """A file for the page to save, which is closed afterwards."""

    def parts() -> Iterator[bytes]:
        with file:
            while part := file.read(2**20):
                yield part

    headers = {"X-File-Name": urllib.parse.quote(name)}
    return StreamingResponse(parts(), media_type="application/octet-stream", headers=headers)


def _stopped(*_: object) -> Response:
    return JSONResponse({"error": "Stopped", "stopped": True}, status_code=409)


def _refused(_: Request, error: Exception) -> Response:
    """An expected failure as a sentence for the page."""
    sentence = str(error) if isinstance(error, EverypointError) else "the page sent invalid values; reload it"
    outdated = {"outdated": True} if isinstance(error, OutdatedError) else {}
    return JSONResponse({"error": sentence} | outdated, status_code=400)
