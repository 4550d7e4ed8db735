"""The Python code that gives the same tracks as the page."""

from collections.abc import Collection, Sequence
from typing import Any

import numpy as np

from everypoint.base.artifacts.points import NO_RANGE
from everypoint.data.points.queries_csv import Place
from everypoint.interfaces.viewer.document.items import Marked
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.sent import SentStudy
from everypoint.interfaces.viewer.videos import DEFAULT_PRESET


def shown_as_python(video: Opened, sent: SentStudy) -> str:
    """Python code that gives the tracks on a page. Those that another preset has made in a run are loaded."""
    frames = sent.frames(video.meta.frames)
    trimming = f".between({frames[0]}, {frames[-1]})" if len(frames) < video.meta.frames else ""
    tracked, stored = [], dict[str, list[str]]()
    for point in sent.points:
        if point.source and point.source[0] in video.run.unfinished:
            tracked.append(point.marked()._replace(model=point.source[0]))
        elif point.source and point.source[0] != (point.model or video.video.preset):
            stored.setdefault(point.source[0], []).append(point.source[1])
        else:
            tracked.append(point.marked())
    covered = {point.id for point in sent.points if point.covered_frames}
    code = python_text(video, tracked, covered) if tracked or not stored else "import everypoint\n"
    if trimming and (tracked or not stored):
        code += f"tracks = tracks{trimming}  # the in and out points\n"
    for preset, ids in stored.items():
        columns = np.flatnonzero(np.isin(video.run.tracks(preset).query_ids, ids)).tolist()
        loading = f"everypoint.load_tracks({str(video.run.presets[preset])!r}).select({columns}){trimming}"
        code += f"\n{'unedited' if tracked else 'tracks'} = {loading}\n"
    return code


def python_text(video: Opened, marked: Sequence[Marked], covered: Collection[str] = ()) -> str:
    """Python code that gives the tracks of these points, with one paragraph per model that tracks some.

    The points with the ids ``covered`` are occluded in the frames of their queries.
    """
    models = dict.fromkeys(point.model for point in marked) or [""]
    groups = {model: [point for point in marked if point.model == model] for model in models}
    return "\n".join(_paragraph(video, own, model) + _covering(own, covered) for model, own in groups.items())


def _covering(marked: Sequence[Marked], covered: Collection[str]) -> str:
    cells = [f"[{point.places[0].t}, {n}]" for n, point in enumerate(marked) if point.id in covered]
    return "".join(f"tracks.visible{cell}, tracks.confidence{cell} = False, 0  # in an occlusion\n" for cell in cells)


def _paragraph(video: Opened, marked: Sequence[Marked], model: str) -> str:
    start, stride = video.meta.start, video.meta.stride
    counted = f"; the video's frame is {start} + {f'{stride} * ' * (stride > 1)}t" if start or stride > 1 else ""
    queries = "".join(f"        {_triple(point.places[0])},\n" for point in marked)
    arguments = f"    [  # t, x, y{counted}\n{queries}    ],\n    {[point.id for point in marked]!r},\n"
    imports = "import everypoint\n"
    code = f"clip = everypoint.open_clip({_opening(video, model)})\n"
    if corrections := _corrections(marked):
        imports = f"import numpy as np\n\n{imports}"
        code += corrections
        arguments += "    corrections,\n"
    if _has_objects(video):
        imports += "from everypoint.applications.segmentation.prompts import Mark\n" if _unsaved(video) else ""
        code += _segmenting(video)
        arguments += "    objects=objects,\n"
    return f"{imports}\n{code}tracks = clip.track(\n{arguments})\n"


def _opening(video: Opened, model: str) -> str:
    """The arguments of ``open_clip``. A video's results bring their own frames, options and models."""
    from everypoint.pipeline.clip.opening import changed

    source: Any = video.video
    preset = model or (source.preset if source.preset != DEFAULT_PRESET else "")
    paths = [str(path) for path in ([source.results] if source.results else source.entry.files)]
    arguments = [repr(paths if len(paths) > 1 else paths[0]), *([repr(preset)] if preset else [])]
    if model in video.run.unfinished:  # the preset's name would start a fit
        arguments[1] = f"checkpoint={str(video.run.model(model))!r}"
    options = {} if source.results else changed(source.frames.model_dump())
    return ", ".join([*arguments, *(f"{name}={value!r}" for name, value in options.items())])


def _corrections(marked: Sequence[Marked]) -> str:
    others = [(n, place) for n, point in enumerate(marked) for place in point.places[1:]]
    if not others:
        return ""
    places = "".join(f"        {_triple(place)},\n" for _, place in others)
    last = [NO_RANGE if place.until is None else place.until for _, place in others]
    until = f"    until=np.array({last}),  # the last frame of an occlusion\n" if max(last) > NO_RANGE else ""
    return f"""corrections = everypoint.Corrections(
    column=np.array({[n for n, _ in others]}),  # which point
    places=np.array([  # t, x, y
{places}    ], np.float32),
    visible=np.array({[place.visible for _, place in others]}),
{until})
"""


def _has_objects(video: Opened) -> bool:
    """Whether any are in the frames in use. That does not wait for their masks."""
    state = video.objects.state()
    return bool(state["rows"] or state["busy"])


def _unsaved(video: Opened) -> bool:
    """Whether the objects have unsaved changes."""
    return "object" in video.work.document.unsaved()


def _segmenting(video: Opened) -> str:
    """The lines of code that segment the objects: from their file, or from the unsaved marks."""
    if not _unsaved(video):
        return "objects = clip.segment()  # as marked beside the video\n"
    marks = "".join(f"    {mark!r},\n" for mark in video.objects.marks)
    drawn = video.video.entry and video.video.entry.drawn_objects
    return f"marks = [\n{marks}]\nobjects = clip.segment(marks{f', {str(drawn)!r}' if drawn else ''})\n"


def _triple(place: Place) -> str:
    """A place with all digits of float32, since a rounded query can give another track."""
    return f"({place.t}, {np.float32(place.x)!s}, {np.float32(place.y)!s})".replace("nan", "np.nan")
