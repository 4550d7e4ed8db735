"""What people take from the page: files for other programs, and the Python code that gives the same tracks."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any, BinaryIO

from everypoint.artifacts.folder import MANIFEST
from everypoint.artifacts.stored_tracks import Tracks
from everypoint.artifacts.video import VideoMeta
from everypoint.config.exports import DERIVED, FORMATS, LABELS
from everypoint.config.sections import FramesOptions
from everypoint.errors import require
from everypoint.points.queries_csv import Place
from everypoint.video.sizes import working_size
from everypoint.viewer.models import models_of
from everypoint.viewer.opened import Marked, Opened
from everypoint.viewer.sent import SentExport
from everypoint.viewer.study import shown_tracks


def exported(tracks: Tracks, name: str, kind: str) -> tuple[str, BinaryIO]:
    """The name and the open file of an export in a format of :data:`FORMATS`; a folder becomes a zip file."""
    from everypoint.exports.formats import write  # loaded with the first export, since a page waits for this module

    known = FORMATS[kind]
    label = "tracks" if kind == "csv" else kind
    with tempfile.TemporaryDirectory() as folder:
        out = Path(folder) / f"{name}-{label}{'' if known.per_track else known.suffix}"
        write(tracks, out, kind, limit=len(tracks.query_ids))
        return _opened(out)


def taken(video: Opened, sent: SentExport) -> tuple[str, BinaryIO] | str:
    """The same of any export that the page asks for; a sentence for labels, which go into their project."""
    from everypoint.exports.derived import write_derived

    known = DERIVED.get(sent.kind)
    plane = sent.plane if known and "corners" in known.options else None
    tracks = video.results(sent.preset) if sent.preset else shown_tracks(video, sent, plane.ids if plane else None)
    tracks = tracks.group(sent.group) if sent.group else tracks
    if known is None:
        return exported(tracks, video.video.name, sent.kind)
    measure, ids = sent.checked(), set(tracks.query_ids)
    measure |= {key: list(filter(ids.issuperset, measure.get(key, ()))) for key in ("distances", "angles")}
    options: dict[str, Any] = {"measure": measure, "video": video.video.entry.path if video.video.entry else ""}
    options |= plane.model_dump(exclude={"ids"}) if plane else {}
    if sent.kind == LABELS:
        return f"{write_derived(tracks, sent.project, LABELS, **options)} in {sent.project}"
    with tempfile.TemporaryDirectory() as folder:
        out = Path(folder) / f"{video.video.name}-{sent.kind}{known.suffix}"
        write_derived(tracks, out, sent.kind, **options)
        return _opened(out)


def stmaps(video: Opened, frame: int, model: str = "") -> tuple[str, BinaryIO]:
    """The name and the open zip file of STMaps, made from the dense tracks of a frame."""
    from everypoint.exports.stmap import save_stmaps

    require("OpenEXR", "an STMap")  # before every pixel is tracked
    dense = video.colours(frame, model).dense
    with tempfile.TemporaryDirectory() as folder:
        out = Path(folder) / f"{video.video.name}-stmap-{video.meta.start + frame * video.meta.stride}"
        save_stmaps(out, dense)
        return _opened(out)


def painted(video: Opened, *, layers: bool) -> tuple[str, BinaryIO]:
    """The name and the open file of the video with its paint, or of a zip file with the ``layers`` too."""
    with tempfile.TemporaryDirectory() as folder:
        video.paint.result().save(out := Path(folder) / f"{video.video.name}-paint")
        return _opened(out) if layers else (f"{out.name}.mp4", _opened(out / "video.mp4")[1])


def _opened(out: Path) -> tuple[str, BinaryIO]:
    """A file, or a folder as a zip file. It can still be read when the folder around it is deleted."""
    if out.is_dir():
        (out / MANIFEST).unlink()
        out = Path(shutil.make_archive(str(out), "zip", out))
    return out.name, out.open("rb")


def python_text(video: Opened, marked: Sequence[Marked]) -> str:
    """Python code that gives the tracks of these points, with one paragraph per model that tracks some."""
    models = dict.fromkeys(point.model for point in marked) or [""]
    return "\n".join(_paragraph(video, [point for point in marked if point.model == of], of) for of in models)


def _paragraph(video: Opened, marked: Sequence[Marked], model: str) -> str:
    entry = video.video.entry
    path = str(entry.path) if entry else f"path/to/{video.video.name}"
    options = _frames_options(video.meta, whole=video.video.results is None and video.video.frames.max_frames is None)
    if model:  # which knows its frames
        options = [("checkpoint", str(models_of(video.video).get(model, "model.pt")))]
    opening = ", ".join([repr(path), *(f"{name}={value!r}" for name, value in options)])
    queries = "".join(f"        {_triple(point.places[0])},\n" for point in marked)
    start, stride = video.meta.start, video.meta.stride
    counted = f"; the video's frame is {start} + {f'{stride} * ' * (stride > 1)}t" if start or stride > 1 else ""
    points = f"    [  # t, x, y{counted}\n{queries}    ],\n    {[point.id for point in marked]!r},\n"
    others = [(n, place) for n, point in enumerate(marked) for place in point.places[1:]]
    if not others:
        return f"import everypoint\n\nclip = everypoint.open_clip({opening})\ntracks = clip.track(\n{points})\n"
    places = "".join(f"        {_triple(place)},\n" for _, place in others)
    return f"""import numpy as np

import everypoint
from everypoint.artifacts.points import Corrections

clip = everypoint.open_clip({opening})
corrections = Corrections(
    column=np.array({[n for n, _ in others]}),  # which point
    places=np.array([  # t, x, y
{places}    ], np.float32),
    visible=np.array({[place.visible for _, place in others]}),
)
tracks = clip.track(
{points}    corrections,
)
"""


def _triple(place: Place) -> str:
    return f"({place.t}, {round(place.x, 3)}, {round(place.y, 3)})".replace("nan", "np.nan")


def _frames_options(meta: VideoMeta, *, whole: bool) -> list[tuple[str, object]]:
    """The options that read the same frames at the same size."""
    defaults = FramesOptions()
    used = {"start": meta.start, "stride": meta.stride}
    used |= {} if whole else {"max_frames": meta.frames}
    used |= {} if meta.size == working_size(*meta.original_size, defaults) else {"resize": meta.size}
    return [(name, value) for name, value in used.items() if value != getattr(defaults, name)]
