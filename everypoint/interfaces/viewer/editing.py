"""The HTTP handlers for the document, its objects, its paint and its tasks."""

import functools
from collections.abc import Callable, Mapping
from typing import Any, BinaryIO, Literal, NamedTuple

from pydantic import BaseModel, Field, NonNegativeInt
from starlette.exceptions import HTTPException

from everypoint.applications.propagate.layers import rgba_of
from everypoint.data.video.masks import encoded
from everypoint.errors import InputError
from everypoint.interfaces.viewer.beside import carried_data
from everypoint.interfaces.viewer.document.items import Change, Item, SentPoint, points_data
from everypoint.interfaces.viewer.document.paint_folder import layer_of
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.run_results import tracked_points
from everypoint.interfaces.viewer.sent import SentStudy
from everypoint.interfaces.viewer.take_away import cut_out, painted
from everypoint.interfaces.viewer.tools.study import uncertain_data


class Asked(NamedTuple):
    """A request about a video."""

    video: Opened
    path: Mapping[str, Any]
    query: Mapping[str, str]
    body: bytes


class SentEdit(BaseModel):
    """Changes or a command, from a tab that has the revision ``since``. With neither it asks for news."""

    since: NonNegativeInt = 0
    changes: list[Change] = []
    clicked: NonNegativeInt | None = None  # the frame in which the changes have marked an object
    command: Literal["undo", "redo", "save"] | None = None
    outside: bool = False  # the user has agreed to save outside the opened project


class SentPoints(BaseModel, defer_build=True):
    """Points with their labels in all frames of the source."""

    points: list[SentPoint]


class SentExport(BaseModel, defer_build=True):
    """The objects or layers that a tab shows; null: all."""

    format: str = ""
    names: list[str] | None = Field(None, min_length=1)
    layers: list[Item] | None = None


# ---------------------------------------------------------------------------------------------------- document


def opening(asked: Asked) -> Any:
    """What a tab starts with: its last view, the points that presets have tracked, and what concerns other frames."""
    video = asked.video
    keys = video.work.document.of_kind("point")
    made = points_data([point for point in tracked_points(video.video) if f"point:{point.id}" in keys])
    other_frames = {"elsewhere": video.work.unsaved_elsewhere(), "length": video.source_length()}
    return {"made": made, "kept": video.kept.page, "export": video.kept.last_export} | other_frames


def exchange(asked: Asked) -> Any:
    """Apply a tab's edit or command, and return the new state of the document, objects, paint and tasks."""
    video, sent = asked.video, SentEdit.model_validate_json(asked.body)
    document = video.work.document
    if sent.clicked is not None:
        video.objects.click(sent.changes, sent.clicked)
    elif sent.changes:
        document.edit(sent.changes)
    save = functools.partial(video.save, outside=sent.outside)
    commands: dict[str, Callable[[], Any]] = {"undo": document.undo, "redo": document.redo, "save": save}
    saved = commands[sent.command]() if sent.command else None
    state = document.state(sent.since)
    state |= {"saved": saved, "outdated": not video.snapshot.is_current()}
    state |= {"cuts": video.tracks.cuts, "files": [*state["problems"], *video.work.file_notices()]}
    return state | {"objects": video.objects.state(), "paint": video.paint.state(), "tasks": video.tasks.state()}


def carried(asked: Asked) -> Any:
    """Where points are in the frames in use, if they have visible labels only in others."""
    return carried_data(asked.video, [point.marked() for point in SentPoints.model_validate_json(asked.body).points])


def uncertain(asked: Asked) -> Any:
    """The frames in which a label helps most."""
    with asked.video.tasks.running("Waiting for the tracks, to find an uncertain frame"):
        return uncertain_data(asked.video, SentStudy.model_validate_json(asked.body))


def stop(asked: Asked) -> None:
    """Stop a task."""
    asked.video.tasks.stop(asked.path["number"])


# ----------------------------------------------------------------------------------------------------- objects


def look(asked: Asked) -> None:
    """Begin to prepare a frame for a click."""
    asked.video.objects.look(asked.path["t"])


def follow_objects(asked: Asked) -> None:
    """Resume the segmentation after it was stopped or has failed."""
    asked.video.objects.resume()


def object_masks(asked: Asked) -> bytes:
    """The objects of a frame without the ``hidden`` numbers: tinted, or as a ``cutout``."""
    hidden = {int(number) for number in asked.query.get("hidden", "").split(",") if number.isdecimal()}
    return asked.video.objects.png(asked.path["t"], hidden, cutout="cutout" in asked.query)


def object_grid(asked: Asked) -> Any:
    """A refilling grid on an object."""
    with asked.video.tasks.running("Placing points on the object"):
        return asked.video.objects.grid(asked.path["number"], asked.path["t"])


def object_formats(_: Asked) -> Any:
    """The titles of the export formats for objects, by name."""
    from everypoint.applications.segmentation.files import FORMATS  # a page without objects must not wait for it

    return {name: one.title for name, one in FORMATS.items()}


def export_objects(asked: Asked) -> tuple[str, BinaryIO]:
    """Masks, mattes, a table or a cut-out."""
    sent = SentExport.model_validate_json(asked.body)
    return cut_out(asked.video, sent.format, sent.names)


# ------------------------------------------------------------------------------------------------------- paint


def add_image(asked: Asked) -> str:
    """Take an image file, and answer with the digest by which layers name it."""
    if not rgba_of(asked.body, "the image")[..., 3].any():
        raise InputError("the image is completely transparent")
    return asked.video.work.images.add(asked.body)


def image(asked: Asked) -> bytes:
    """The image of a layer, with the colours in which it is rendered."""
    if (data := asked.video.work.images.get(asked.path["digest"])) is None:
        raise HTTPException(404)
    return encoded(rgba_of(data, "the image"))[0]


def paint_options(asked: Asked) -> Any:
    """The configured ``warp`` and ``shading``, which are the defaults of layers."""
    return asked.video.config.paint.model_dump(include={"warp", "shading"})


def follow_paint(asked: Asked) -> None:
    """Begin to follow the layers that have changed."""
    asked.video.paint.follow()


def paint_layer(asked: Asked) -> bytes:
    """The PNG of one frame of the paint with the id ``result``."""
    data = asked.video.paint.png(asked.path["t"], asked.query.get("result", ""))
    if data is None:
        raise HTTPException(404)
    return data


def export_paint(asked: Asked, *, images: bool = False) -> tuple[str, BinaryIO]:
    """Export the video with the layers that the tab sends, and with ``images`` their PNG images too."""
    layers = SentExport.model_validate_json(asked.body or "{}").layers
    return painted(asked.video, None if layers is None else list(map(layer_of, layers)), images=images)


ROUTES: list[tuple[str, str, Callable[[Asked], Any]]] = [  # bytes are a PNG, a tuple is a download, all else is JSON
    ("GET", "/opening", opening),
    ("POST", "/document", exchange),
    ("POST", "/carried", carried),
    ("POST", "/uncertain", uncertain),
    ("POST", "/tasks/{number:int}/stop", stop),
    ("POST", "/objects/look/{t:int}", look),
    ("POST", "/objects/follow", follow_objects),
    ("GET", "/objects/{t:int}.png", object_masks),
    ("GET", "/objects/{number:int}/grid/{t:int}", object_grid),
    ("GET", "/objects/formats", object_formats),
    ("POST", "/objects/export", export_objects),
    ("POST", "/paint/images", add_image),
    ("GET", "/paint/images/{digest}", image),
    ("GET", "/paint/options", paint_options),
    ("POST", "/paint/follow", follow_paint),
    ("GET", "/paint/{t:int}.png", paint_layer),
    ("POST", "/paint/layers", lambda asked: export_paint(asked, images=True)),
    ("POST", "/paint/video", export_paint),
]
