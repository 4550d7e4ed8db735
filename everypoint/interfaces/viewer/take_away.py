"""What people take from the page: files for other programs."""

from __future__ import annotations

import re
import shutil
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, BinaryIO

from everypoint.applications.propagate.layers import Layer
from everypoint.base.artifacts.folder import MANIFEST
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.config.applications.exports import DERIVED, FORMATS, LABELS
from everypoint.errors import InputError, require, shown, some
from everypoint.interfaces.viewer.document.items import SentPoint
from everypoint.interfaces.viewer.frames import MissingFrames
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.sent import SentExport
from everypoint.interfaces.viewer.tasks import report
from everypoint.interfaces.viewer.tools.study import shown_tracks
from everypoint.interfaces.viewer.videos import DEFAULT_PRESET


def exported(tracks: Tracks, name: str, kind: str) -> tuple[str, BinaryIO]:
    """The name and the open file of an export in a format of :data:`FORMATS`; a folder becomes a zip file."""
    from everypoint.applications.exports.formats import (
        write,  # loaded with the first export, since a page waits for this module
    )

    known = FORMATS[kind]
    label = "tracks" if kind == "csv" else kind
    with tempfile.TemporaryDirectory() as folder:
        out = Path(folder) / f"{name}-{label}{'' if known.per_track else known.suffix}"
        write(tracks, out, kind, limit=len(tracks.query_ids))
        return _opened(out)


def taken(video: Opened, sent: SentExport) -> tuple[str, BinaryIO] | str:
    """The same of any export that the page asks for; a sentence for labels, which go into their project.

    It has the frames between the in and out points, and waits until their tracks are final.
    """
    from everypoint.applications.exports.derived import write_derived

    known = DERIVED.get(sent.kind)
    plane = sent.plane if known and "corners" in known.options else None
    frames = sent.frames(video.meta.frames)
    if plane:  # which needs its reference frame
        frames = range(min(frames.start, plane.frame), max(frames.stop, plane.frame + 1))
        points = [point for point in sent.points if point.id in plane.ids]
    else:
        points = _in_panel(video, sent, sent.preset) if sent.preset else sent.points
    if isinstance(video.frames, MissingFrames):
        points = _stored_points(video, sent, points)
    tracks, name = shown_tracks(video, points, final_in=frames), video.video.name
    tracks = tracks.group(sent.group) if sent.group else tracks
    if len(frames) < video.meta.frames:
        tracks = tracks.between(frames[0], frames[-1])
        name += f"-{tracks.source_frames[0]}-{tracks.source_frames[-1]}"
    if video.run.presets or video.video.preset != DEFAULT_PRESET:  # otherwise there is no choice
        presets = {point.source[0] if point.source else point.model or video.video.preset for point in points}
        name += f"-{sent.preset or '+'.join(sorted(presets))}"
    if known is None:
        return exported(tracks, name, sent.kind)
    measure, ids = sent.checked(), set(tracks.query_ids)
    measure |= {key: list(filter(ids.issuperset, measure.get(key, ()))) for key in ("distances", "angles")}
    options: dict[str, Any] = {"measure": measure, "video": video.video.entry.path if video.video.entry else ""}
    options |= {"corners": plane.corners, "frame": plane.frame - frames.start} if plane else {}
    if sent.kind == LABELS:
        return f"{write_derived(tracks, sent.project, LABELS, **options)} in {sent.project}"
    with tempfile.TemporaryDirectory() as folder:
        out = Path(folder) / f"{name}-{sent.kind}{known.suffix}"
        write_derived(tracks, out, sent.kind, **options)
        return _opened(out)


def _stored_points(video: Opened, sent: SentExport, points: list[SentPoint]) -> list[SentPoint]:
    """The points to export where nothing can be tracked. An export of a preset's tracks does without new ones."""
    untracked = [point.id for point in points if point.source is None]
    if untracked and (not sent.preset or set(sent.replaced).intersection(video.run.tracks(sent.preset).query_ids)):
        what, why = f"{shown(some(untracked, 3))} cannot be tracked", "these results have neither frames nor a video"
        raise InputError(what, why, "undo that edit, or copy the video into its place and reload")
    return [point for point in points if point.source]


def _in_panel(video: Opened, sent: SentExport, preset: str) -> list[SentPoint]:
    """The run's tracks of a preset in their order, with the user's corrections, removals and further points."""
    ids = list(map(str, video.run.tracks(preset).query_ids))
    # The source of a point is the preset and the id of the stored track that it continues.
    superseded = {*sent.replaced, *(point.source[1] for point in sent.points if point.source)}
    stored = {name: SentPoint.model_construct(id=name, places=[], source=(preset, name)) for name in ids}
    edited = {point.id: point for point in sent.points if not point.source or point.source[1] in stored}
    return [point for name, point in (stored | edited).items() if name in edited or name not in superseded]


def stmaps(video: Opened, frame: int, model: str = "") -> tuple[str, BinaryIO]:
    """The name and the open zip file of STMaps, made from the dense tracks of a frame."""
    from everypoint.applications.exports.stmap import save_stmaps

    require("OpenEXR", "an STMap")  # before every pixel is tracked
    dense = video.tracks.colours(frame, model).dense
    with tempfile.TemporaryDirectory() as folder:
        name = f"{video.video.name}-{model}" if model else video.video.name
        out = Path(folder) / f"{name}-stmap-{video.meta.start + frame * video.meta.stride}"
        save_stmaps(out, dense)
        return _opened(out)


def cut_out(video: Opened, kind: str, names: Sequence[str] | None) -> tuple[str, BinaryIO]:
    """The name and the open file of some objects, or of all, made from the masks on screen."""
    from everypoint.applications.segmentation import files

    if kind not in files.FORMATS:
        raise InputError("objects cannot be exported in this format", cure=f"name one of {', '.join(files.FORMATS)}")
    video.check_source()
    label = "cutout" if kind in files.VIDEOS else kind
    with video.tasks.running("Exporting objects"), tempfile.TemporaryDirectory() as folder:
        objects = video.objects.followed(names)
        parts = (
            video.video.name,
            *map(_in_a_file_name, objects.names.values() if len(objects.names) == 1 else ()),
            label,
        )
        out = Path(folder) / ("-".join(parts) + files.FORMATS[kind].suffix)
        objects.export(out, kind, progress=report)
        return _opened(out)


def _in_a_file_name(name: str) -> str:
    """An object's name with only those characters that every system allows in the name of a file."""
    return f"object-{name}" if name.isdecimal() else re.sub(r"[^\w-]+", "_", name)[:40]


def painted(video: Opened, layers: Sequence[Layer] | None, *, images: bool) -> tuple[str, BinaryIO]:
    """The name and the open file of the video with its paint, or of a zip file with the paint's ``images`` too."""
    from everypoint.applications.exports.layers import save_layers

    def frames() -> Iterator[Any]:
        for t, frame in enumerate(video.footage.original_frames()):
            report(t / video.meta.frames)
            yield frame

    video.check_source()
    with video.tasks.running("Exporting the paint"), tempfile.TemporaryDirectory() as folder:
        out = Path(folder) / f"{video.video.name}-paint"
        save_layers(out, video.paint.result(layers), frames(), video.footage.meta, video.video.entry)
        return _opened(out) if images else (f"{out.name}.mp4", _opened(out / "video.mp4")[1])


def _opened(out: Path) -> tuple[str, BinaryIO]:
    """A file, or a folder as a zip file. It can still be read when the folder around it is deleted."""
    if out.is_dir():
        for manifest in out.rglob(MANIFEST):
            manifest.unlink()
        out = Path(shutil.make_archive(str(out), "zip", out))
    return out.name, out.open("rb")
