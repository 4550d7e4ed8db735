"""What the page sends, checked, and the tracks that it gets."""

from __future__ import annotations

import sys
from typing import Annotated, Any

import numpy as np
from pydantic import BaseModel, Field, TypeAdapter

from everypoint.applications.report.player import packed, track_data
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.track_arrays import TracksWithError
from everypoint.config.applications.exports import DERIVED, FORMATS
from everypoint.errors import EverypointError
from everypoint.interfaces.viewer.document.files import checked_measure
from everypoint.interfaces.viewer.document.items import SentPoint
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.tracking.board import Piece
from everypoint.interfaces.viewer.tracking.followed import News

WAIT = 10.0  # s until an answer without news


class SentRange(BaseModel):
    """The in and out points."""

    first: Annotated[int, Field(ge=0)] = 0
    last: Annotated[int, Field(ge=0)] = sys.maxsize

    def frames(self, count: int) -> range:
        """The frames between them in a video of so many frames; at least one."""
        last = min(self.last, count - 1)
        return range(min(self.first, last), last + 1)


class SentCurve(BaseModel):
    """A quantity of one point, the distance of two, or the angle of three."""

    ids: Annotated[list[str], Field(min_length=1, max_length=3)]
    what: str


class SentPlane(BaseModel):
    """The points on a surface, and its corners in one frame."""

    ids: list[str]
    frame: Annotated[int, Field(ge=0)]
    corners: list[tuple[float, float]] | None


class SentStudy(SentRange):
    """Tracks, and what is measured of them."""

    points: list[SentPoint] = []
    measure: dict[str, Any] = {}
    curves: list[SentCurve] = []
    plane: SentPlane | None = None

    def checked(self) -> dict[str, Any]:
        """The options in ``measure``; raises :class:`ConfigError` with a sentence for the user."""
        return checked_measure(self.measure)


class SentExport(SentStudy):
    """Which tracks to export, and how: the points, or one group of them, and with a ``preset`` all of its panel."""

    kind: Annotated[str, Field(pattern=f"^({'|'.join(FORMATS | DERIVED)})$")]
    preset: str | None
    replaced: list[str] = []  # the ids of the preset's tracks that have been corrected or removed
    group: str = ""
    project: str = ""  # of DeepLabCut


TEMPLATES = TypeAdapter(dict[str, list[dict[str, str | list[str]]]])


class SentAsked(SentPoint):
    """A point whose track is followed, and the number of changes of it that the page has."""

    have: Annotated[int, Field(ge=0)] = 0


class SentFollow(SentRange):
    """What the page shows: points, the frame on screen, and the in and out points."""

    t: Annotated[int, Field(ge=0)]
    points: list[SentAsked]


def news_data(video: Opened, asked: SentFollow) -> dict[str, Any]:
    """What is new of the points that the page asks for, as soon as there is anything."""
    fresh = [point for point in asked.points if point.model and not point.have]  # a model answers once, for all frames
    answers, failures = _by_models(video, fresh)
    exact = [(point.marked(), point.have) for point in asked.points if not point.model]
    look, within = min(asked.t, video.meta.frames - 1), asked.frames(video.meta.frames)
    followed = iter(video.tracks.news(exact, look, within, 0 if fresh else WAIT))
    points = [point for point in asked.points if point.model not in failures]
    found = [_of_model(answers.get((point.id, point.model))) if point.model else next(followed) for point in points]
    new = [(point, news) for point, news in zip(points, found, strict=True) if news.pieces or news.final]
    queries = np.array([(of.t, of.x, of.y) for point, _ in new for of in point.places[:1]], np.float32).reshape(-1, 3)
    return {
        "points": [
            {
                "id": point.id,
                "from": news.since,
                "have": news.have,
                "final": news.final,
                "truth": truth,
                "pieces": [_piece_data(piece, video.meta.original_size) for piece in news.pieces],
            }
            | ({"model": point.model} if point.model else {})
            for (point, news), truth in zip(new, video.run.annotated(queries), strict=True)
        ],
        "failures": failures,
        "error": video.tracks.followed.error or None,
        "percent": video.tracks.followed.percent,
        "prepared": video.tracks.followed.prepared,
        "done": all(news.final for news in found),
    }


def _by_models(video: Opened, points: list[SentAsked]) -> tuple[dict[tuple[str, str], TracksWithError], dict[str, str]]:
    """The tracks of points by their id and model, and why some models cannot answer. Those hold up no other."""
    answers, failures = {}, {}
    for model in {point.model for point in points}:
        own = [point.marked() for point in points if point.model == model]
        try:
            answers |= {(own[n].id, model): rows for n, rows in video.tracks.by_models(own).items()}
        except EverypointError as error:
            failures[model] = str(error)
    return answers, failures


def _of_model(rows: TracksWithError | None) -> News:
    """A model's answer; None if the page has it already."""
    return News(1, 1, [], True) if rows is None else News(1, 0, [Piece(0, rows, True)], True)


def _piece_data(piece: Piece, size: tuple[int, int]) -> dict[str, Any]:
    """Successive frames of one track; see :func:`everypoint.applications.report.player.track_data`."""
    count = len(piece.rows.visible)
    return {"first": piece.first, "count": count, "final": piece.final} | packed(*piece.rows[:3], size)


def tracks_data(video: Opened, tracks: Tracks) -> dict[str, Any]:
    """Tracks for the player, with their queries and the numbers of their annotated tracks, -1 for none."""
    return track_data(tracks) | {"queries": tracks.queries.tolist(), "truth": video.run.annotated(tracks.queries)}
