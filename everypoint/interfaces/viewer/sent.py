"""What the page sends, checked, and the tracks that it gets."""

from __future__ import annotations

import sys
from typing import Annotated, Any

import numpy as np
from pydantic import AfterValidator, BaseModel, Field, TypeAdapter

from everypoint.applications.report.player import packed, track_data
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.track_arrays import TracksWithError
from everypoint.config.applications.exports import DERIVED, FORMATS
from everypoint.interfaces.viewer.document.files import checked_measure
from everypoint.interfaces.viewer.document.items import SentPoint
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.tracking.board import Piece
from everypoint.interfaces.viewer.tracking.followed import Asked, News

WAIT = 10.0  # s until an answer without news

SentPoints = list[Annotated[SentPoint, AfterValidator(SentPoint.marked)]]  # gives a list of Marked
POINTS = TypeAdapter(SentPoints)


class SentCurve(BaseModel):
    """A quantity of one point, the distance of two, or the angle of three."""

    ids: Annotated[list[str], Field(min_length=1, max_length=3)]
    what: str


class SentPlane(BaseModel):
    """The points on a surface, and its corners in one frame."""

    ids: list[str]
    frame: int
    corners: list[tuple[float, float]] | None


class SentStudy(BaseModel):
    """Tracks, and what is measured of them."""

    points: list[SentPoint] = []
    measure: dict[str, Any] = {}
    curves: list[SentCurve] = []
    plane: SentPlane | None = None

    def checked(self) -> dict[str, Any]:
        """The options in ``measure``; raises :class:`ConfigError` with a sentence for the user."""
        return checked_measure(self.measure)


class SentExport(SentStudy):
    """Which tracks to export, and how: those of a preset or, without one, those of the points or of one group."""

    kind: Annotated[str, Field(pattern=f"^({'|'.join(FORMATS | DERIVED)})$")]
    preset: str | None
    group: str = ""
    project: str = ""  # of DeepLabCut


TEMPLATES = TypeAdapter(dict[str, list[dict[str, str | list[str]]]])


class SentAsked(SentPoint):
    """A point whose track is followed, and the number of changes of it that the page has."""

    have: Annotated[int, Field(ge=0)] = 0


class SentFollow(BaseModel):
    """What the page shows: points, the frame on screen, and the in and out points."""

    t: Annotated[int, Field(ge=0)]
    first: Annotated[int, Field(ge=0)] = 0
    last: Annotated[int, Field(ge=0)] = sys.maxsize
    points: list[SentAsked]


def news_data(video: Opened, asked: SentFollow) -> dict[str, Any]:
    """What is new of the points that the page asks for, as soon as there is anything."""
    frames = range(min(asked.first, video.meta.frames), min(asked.last + 1, video.meta.frames))
    fresh = [point for point in asked.points if point.model and not point.have]  # a model answers once, for all frames
    answered = video.tracks.by_models([point.marked() for point in fresh])
    answers = {(fresh[n].id, fresh[n].model): rows for n, rows in answered.items()}  # a point may ask several
    points = [Asked(point.marked().places, point.have) for point in asked.points if not point.model]
    followed = iter(
        video.tracks.followed.news(points, min(asked.t, video.meta.frames - 1), frames, 0 if fresh else WAIT)
    )
    found = [
        _of_model(answers.get((point.id, point.model))) if point.model else next(followed) for point in asked.points
    ]
    new = [(point, news) for point, news in zip(asked.points, found, strict=True) if news.pieces or news.final]
    new = _held(video, new) if len(frames) == video.meta.frames else new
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
        "left": video.tracks.followed.left,
        "error": video.tracks.followed.error or None,
        "done": all(news.final for news in found),
    }


def _held(video: Opened, new: list[tuple[Any, News]]) -> list[tuple[Any, News]]:
    """The same news. Tracks that have just become final come whole, as their objects hold them."""
    ended = [n for n, (point, news) in enumerate(new) if news.final and news.pieces and not point.model]
    if not ended or not video.known_objects(wait=False):
        return new
    marked = [new[n][0].marked() for n in ended]
    rows = video.tracks.held(marked, video.tracks.followed.known([point.places for point in marked]))
    pieces = {n: [Piece(0, rows.columns(slice(k, k + 1)), True)] for k, n in enumerate(ended)}
    return [(point, news._replace(pieces=pieces.get(n, news.pieces))) for n, (point, news) in enumerate(new)]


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
