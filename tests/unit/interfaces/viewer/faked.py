"""A server for the page whose tracks are known and become final when a test says so."""

import threading
from typing import Any

import cv2
import numpy as np
from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.requests import Request
from starlette.responses import FileResponse, JSONResponse, Response
from starlette.routing import Route

from everypoint.applications.report.player import packed
from everypoint.errors import InputError
from everypoint.interfaces.viewer.document.document import Document
from everypoint.interfaces.viewer.document.items import checked_point, content
from everypoint.interfaces.viewer.document.recovery import Images, Recovery
from everypoint.interfaces.viewer.server import FILES
from everypoint.interfaces.viewer.tasks import Tasks

HEIGHT, WIDTH = 48, 64
STEP = 2.0  # px per frame to the right
DRAFT = 4.0  # px below the true place


class Faked:
    """One video in which every point moves to the right, or stays on the spot in a long one.

    A point is known at once as a draft, unless the server is ``quiet``. ``finish`` makes frames final. ``asked`` has
    the requests for tracks, ``kept`` what the page has kept, if the server is ``keeping`` anything. An export waits for
    ``exporting``, frames for ``decoded``.
    """

    def __init__(self, frames: int = 12, **state: Any) -> None:
        self.frames, self.speed = frames, STEP if frames < WIDTH else 0.0
        self.state = {"stage": "ready", "frames": frames, "size": [HEIGHT, WIDTH], "fps": 25.0, "presets": []}
        self.state |= {"tracker": "quick", "address": "videos/0"}
        self.state |= {"file": "clip.queries.csv", "mask": False, "models": [], "start": 0, "stride": 1} | state
        self.asked: list[dict[str, Any]] = []
        self.doubtful: list[int] = []  # frames
        self.kept: Any = None
        self.saved: list[dict[str, Any]] = []
        self.keeping, self.damaged = True, False  # its file of points
        self.quiet, self.exporting, self.decoded = False, threading.Event(), threading.Event()
        self.decoded.set()
        self.document, self.tasks = Document({"point": self}, Recovery(None, Images())), Tasks()
        self.followed = 0  # tells the objects
        self.cuts: list[int] = []
        self._final: list[tuple[int, int]] = []
        self._news, self._closed = threading.Condition(), False

    is_behind = False
    checked = staticmethod(checked_point)  # it is the document's file of points, too

    def stamp(self) -> bool:
        return self.damaged

    def read(self) -> list[dict[str, Any]]:
        if self.damaged:
            raise InputError("clip.queries.csv has no header")
        return self.saved

    def write(self, _, after) -> str:
        self.saved = list(map(content, after.values()))
        return "clip.queries.csv"

    def finish(self, first: int, last: int) -> None:
        """Make the frames from ``first`` to ``last`` final."""
        with self._news:
            self._final.append((first, last))
            self._news.notify_all()

    def close(self) -> None:
        """Answer the requests that wait."""
        with self._news:
            self._closed = True
            self.exporting.set()
            self.decoded.set()
            self._news.notify_all()

    # -------------------------------------------------------------------------------------------------- tracks

    def _piece(self, places: list[dict[str, Any]], first: int, last: int, final: bool) -> dict[str, Any]:
        """A part of the track through these places."""
        t = np.arange(first, last + 1)
        ordered = sorted((place for place in places if place["visible"]), key=lambda place: place["t"])
        xy = np.zeros((len(t), 2))
        for place in [ordered[0] | {"t": -1, "x": ordered[0]["x"] - self.speed * (ordered[0]["t"] + 1)}, *ordered]:
            away = t - place["t"]
            below = 0 if final else DRAFT * (away != 0)
            moved = np.column_stack([place["x"] + self.speed * away, place["y"] + below + 0 * away])
            xy = np.where(away[:, None] >= 0, moved, xy)
        hidden = [place["t"] for place in places if not place["visible"]]
        visible = ~np.isin(t, hidden) & (xy[:, 0] < WIDTH)
        rows = packed(xy, visible, np.where(np.isin(t, self.doubtful), 0.6, 0.8), (HEIGHT, WIDTH))
        return {"first": first, "count": len(t), "final": final} | rows

    def _missing(self, asked: dict[str, Any]) -> set[int]:
        """The frames between the in and out points that are not final."""
        final = {t for first, last in self._final for t in range(first, last + 1)}
        return set(range(asked["first"], asked["last"] + 1)) - final

    def _has_news(self, asked: dict[str, Any]) -> bool:
        new = any(point["have"] <= len(self._final) for point in asked["points"])
        return not self.quiet and (new or not self._missing(asked))

    def _answer(self, asked: dict[str, Any]) -> dict[str, Any]:
        """News of the points, as soon as there are any."""
        parts = [(0, self.frames - 1, False)]
        with self._news:
            self._news.wait_for(lambda: self._closed or self._has_news(asked), timeout=10)
            parts = [] if self.quiet else [*parts, *((*part, True) for part in self._final)]
        points = [
            {"id": point["id"], "from": have, "have": len(parts), "final": False, "truth": -1}
            | {"pieces": [self._piece(point["places"], *part) for part in parts[have:]]}
            for point in asked["points"]
            if (have := point["have"]) < len(parts)
        ]
        return {"points": points, "done": not self._missing(asked)}

    # -------------------------------------------------------------------------------------------------- routes

    async def _follow(self, request: Request) -> Response:
        asked = await request.json()
        self.asked.append(asked)
        return JSONResponse(await run_in_threadpool(self._answer, asked))

    def _uncertain(self, _: Request) -> Response:
        return JSONResponse([{"t": t, "name": self.asked[-1]["points"][0]["id"]} for t in self.doubtful])

    async def _keep(self, request: Request) -> Response:
        self.kept = await request.json() if self.keeping else None
        return JSONResponse(self.keeping)

    async def _exchange(self, request: Request) -> Response:
        sent = await request.json()
        self.document.edit(sent.get("changes", []))
        saved = getattr(self.document, sent["command"])() if "command" in sent else None
        state = self.document.state(sent.get("since", 0)) | {"saved": saved, "recoverable": self.keeping}
        objects = {"rows": [], "followed": self.followed}
        state |= {"cuts": self.cuts}
        return JSONResponse(state | {"objects": objects, "paint": {"rows": {}}, "tasks": self.tasks.state()})

    def _export(self, _: Request) -> Response:
        with self.tasks.running("Exporting tracks"):
            self.exporting.wait()
        return Response("t,x,y", headers={"X-File-Name": "clip.csv"})

    def _frame(self, request: Request) -> Response:
        self.decoded.wait()
        picture = np.full((HEIGHT, WIDTH, 3), 40, np.uint8)
        picture[:, : 1 + request.path_params["t"] * WIDTH // self.frames] = 60
        return Response(cv2.imencode(".png", picture)[1].tobytes(), media_type="image/png")

    def application(self) -> Starlette:
        """The server."""
        one = "/token/videos/0"
        names = {"videos": ["clip"], "programs": {"Tables": {"csv": "Positions"}}}
        return Starlette(
            routes=[
                Route("/token/", lambda _: FileResponse(FILES["index.html"])),
                Route("/token/page/{file}", lambda request: FileResponse(FILES[request.path_params["file"]])),
                Route("/token/videos", lambda _: JSONResponse(names)),
                Route(one, lambda _: JSONResponse(self.state)),
                Route(one + "/frames/{t:int}.{suffix}", self._frame),
                Route(one + "/truth", lambda _: JSONResponse(None)),
                Route(one + "/opening", lambda _: JSONResponse({"made": [], "kept": self.kept, "length": self.frames})),
                Route(one + "/follow", self._follow, methods=["POST"]),
                Route(one + "/uncertain", self._uncertain, methods=["POST"]),
                Route(one + "/kept", self._keep, methods=["POST"]),
                Route(one + "/document", self._exchange, methods=["POST"]),
                Route(one + "/export", self._export, methods=["POST"]),
            ]
        )
