"""Figures of one video, with a row of pictures per method: trails, pseudo-depth and the canonical space.

Each method is shown by its first finished seed.
"""

from collections.abc import Callable, Iterable, Mapping
from pathlib import Path

import numpy as np
from matplotlib.axes import Axes
from matplotlib.collections import LineCollection
from matplotlib.figure import Figure
from matplotlib.patches import Rectangle

from everypoint.applications.measure.units import shown_size
from everypoint.applications.report.colours import PSEUDO_DEPTH_RAMP, dimmed, pseudo_depth_colours, track_colours
from everypoint.applications.report.data import VideoReport
from everypoint.applications.report.figures import trails
from everypoint.applications.report.figures.canonical import views_of
from everypoint.applications.report.figures.style import LETTERS_PER_INCH, NoData, Style, shortened
from everypoint.applications.report.player import frames_of
from everypoint.base.artifacts.stored_tracks import Tracks, load_tracks
from everypoint.base.artifacts.surfaces import load_surfaces, spread_frames
from everypoint.data.video.decoding.pixels import resize_frame
from everypoint.geometry import small_size

TITLE_INCHES, GAP_INCHES, FOOTER_INCHES = 0.15, 0.02, 0.17
FRAME_BRIGHTNESS = 1.5  # relative to that in the video of trails, since print is darker
MAX_VECTOR_POINTS = 100  # more trails are drawn as an image, which keeps the files small
SIZES, DENSE_SIZES = (5.0, 0.5, 0.2), (0.9, 0.25, 0.0)  # in points: area of a disc, width of a trail, and of a rim
PICTURE_DPI = 300
TRUTH = "Ground truth"


def annotated_trails(video: VideoReport, style: Style) -> Figure:
    """The trails of annotated points, with their ground truth in the first row. Without any, those of all points."""
    rows = _first_seeds(video, style, "tracks", load_tracks)
    first = next(iter(rows.values()))
    truth = trails.truth_of(first, video.annotations) if video.annotations else None
    return _trails(video, style, rows, truth or trails.thinned(first), is_truth=truth is not None)


def grid_trails(video: VideoReport, style: Style) -> Figure:
    """The trails of the grid that was tracked beside the annotated points."""
    rows = _first_seeds(video, style, "tracks", load_tracks)
    first = next(iter(rows.values()))
    grid = first.select(np.flatnonzero(trails.is_placed(first)))
    if not len(grid.queries):
        raise NoData(f"{video.name} has no grid.")
    return _trails(video, style, rows, trails.thinned(grid), is_truth=False)


def pseudo_depth(video: VideoReport, style: Style) -> Figure:
    """Some frames, and below them the pseudo-depth of each model."""
    models, (frames, tracks) = _first_seeds(video, style, "surfaces", load_surfaces), _footage(video)
    shown = next(iter(models.values())).depth_frames.tolist()
    figure, (top, *rows) = _sheet(style, ["Video", *map(style.name, models)], len(shown), tracks, FOOTER_INCHES)
    for axes, t in zip(top, shown, strict=True):
        _show(axes, frames[t], tracks)
        _note(axes, str(tracks.source_frames[t]))
    for row, surfaces in zip(rows, models.values(), strict=True):
        for axes, nearness in zip(row, surfaces.nearness, strict=True):
            _show(axes, pseudo_depth_colours(nearness), tracks)
    height = FOOTER_INCHES / figure.get_figheight()
    ramp = figure.add_axes((0.35, 0.25 * height, 0.3, 0.4 * height))
    ramp.imshow(PSEUDO_DEPTH_RAMP[None], aspect="auto")
    ramp.set_axis_off()
    ramp.text(-0.04, 0.45, "far", transform=ramp.transAxes, ha="right", va="center")
    ramp.text(1.04, 0.45, "near", transform=ramp.transAxes, ha="left", va="center")
    return figure


def canonical_space(video: VideoReport, style: Style) -> Figure:
    """The surfaces of several frames in each model's canonical space, in the colours of their pixels."""
    models, (frames, tracks) = _first_seeds(video, style, "surfaces", load_surfaces), _footage(video)
    figure, rows = _sheet(style, map(style.name, models), 3, tracks, FOOTER_INCHES)
    for row, surfaces in zip(rows, models.values(), strict=True):
        size = surfaces.canonical.shape[1:3]
        colours = np.stack([resize_frame(np.asarray(frames[t]), size) for t in surfaces.canonical_frames.tolist()])
        views = views_of(surfaces.canonical, surfaces.canonical_nearness, colours, _aspect(tracks))
        for axes, (name, view) in zip(row, views.items(), strict=True):
            _show(axes, view, tracks)
            axes.add_patch(
                Rectangle((0, 0), 1, 1, transform=axes.transAxes, fill=False, color="#999999", linewidth=0.8)
            )
            if row is rows[-1]:
                axes.annotate(name, (0.5, 0), (0, -2), "axes fraction", "offset points", ha="center", va="top")
    return figure


def _trails(video: VideoReport, style: Style, methods: Mapping[str, Tracks], like: Tracks, *, is_truth: bool) -> Figure:
    """One row per method with the points of ``like``, which has its own row if it ``is_truth``."""
    frames, _ = _footage(video)
    rows = [(style.name(method), tracks) for method, tracks in trails.same_points(methods, like).items()]
    rows = [(TRUTH, like), *rows] if is_truth else rows
    shown = spread_frames(len(frames), style.experiment.strip_frames).tolist()
    figure, panels = _sheet(style, (title for title, _ in rows), len(shown), like)
    colour_of = dict(zip(like.query_ids, track_colours(like) / 255, strict=True))
    for column, t in enumerate(shown):
        shift = trails.camera_shift(frames, rows[-1][1], t)
        frame = dimmed(np.ascontiguousarray(frames[t]), FRAME_BRIGHTNESS)
        for row, (_, tracks) in zip(panels, rows, strict=True):
            _show(row[column], frame, like)
            colours = np.array([colour_of[point] for point in tracks.query_ids]).reshape(-1, 3)
            _draw_tracks(row[column], tracks, t, shift, colours, rings=tracks is not like)
        _note(panels[0][column], str(like.source_frames[t]))
    return figure


def _draw_tracks(axes: Axes, tracks: Tracks, t: int, shift: np.ndarray, colours: np.ndarray, *, rings: bool) -> None:
    """Draw the points of frame t, and the trails of the visible ones. With ``rings``, a few occluded ones show too."""
    is_dense, trail = len(colours) > MAX_VECTOR_POINTS, slice(t + 1 - len(shift), t + 1)
    paths = np.where(tracks.visible[trail, :, None], tracks.xy[trail] + shift[:, None], np.nan).swapaxes(0, 1)
    seen, (x, y) = tracks.seen[t], tracks.xy[t].T
    area, line, rim = DENSE_SIZES if is_dense else SIZES
    lines = LineCollection(list(paths[seen]), colors=colours[seen], linewidths=line, alpha=0.85, rasterized=is_dense)
    axes.add_collection(lines)
    axes.scatter(x[seen], y[seen], area, colours[seen], edgecolors="k", linewidths=rim, zorder=3, rasterized=is_dense)
    if rings and not is_dense:
        axes.scatter(x[~seen], y[~seen], area, "none", edgecolors=colours[~seen], linewidths=0.3, zorder=3)


def _first_seeds[Content](
    video: VideoReport, style: Style, file: str, load: Callable[[Path], Content]
) -> dict[str, Content]:
    """For each method, the content of a ``file`` of its first run that has one. Raises :class:`NoData` if none has."""
    found = {}
    for method, runs in style.experiment.runs.items():
        paths = (getattr(video.results[run], file) for run in runs if run in video.results)
        if path := next(filter(None, paths), None):
            found[method] = load(path)
    if not found:
        raise NoData(f"No method has {file} of {video.name}.")
    return found


def _footage(video: VideoReport) -> tuple[np.ndarray, Tracks]:
    """The frames of a video, and any of its tracks, which know the frames' shape and their numbers in the source."""
    path = next((result.tracks for result in video.results.values() if result.tracks), None)
    if (frames := frames_of(video)) is None or path is None:
        raise NoData(f"The frames of {video.name} are not available.")
    return frames, load_tracks(path)


def _aspect(tracks: Tracks) -> float:
    height, width = shown_size(tracks.frame_size, tracks)
    return height / width


def _sheet(
    style: Style, titles: Iterable[str], columns: int, tracks: Tracks, footer: float = 0.0
) -> tuple[Figure, list[list[Axes]]]:
    """A figure with a row of empty pictures below each title, and these rows. ``footer`` is free space in inches."""
    names = [shortened(title, round(style.width * LETTERS_PER_INCH)) for title in titles]
    width = (style.width - GAP_INCHES * (columns - 1)) / columns
    height = width * _aspect(tracks)
    total = len(names) * (TITLE_INCHES + height) + footer
    figure, rows = Figure((style.width, total)), []
    for number, name in enumerate(names, 1):
        bottom = total - number * (TITLE_INCHES + height)
        figure.text(0, (bottom + height + 0.035) / total, name, va="baseline")
        lefts = (width + GAP_INCHES) * np.arange(columns)
        boxes = [(left / style.width, bottom / total, width / style.width, height / total) for left in lefts]
        rows.append([figure.add_axes(box) for box in boxes])
    return figure, rows


def _show(axes: Axes, picture: np.ndarray, tracks: Tracks) -> None:
    """Fill the axes with a picture. Their coordinates become those of the tracks."""
    height, width = tracks.frame_size
    side = round(PICTURE_DPI * max(axes.bbox.size) / axes.figure.dpi)
    small = resize_frame(np.ascontiguousarray(picture), small_size((picture.shape[0], picture.shape[1]), side))
    axes.imshow(small, extent=(0, width, height, 0), aspect="auto", interpolation="none")  # stored as it is
    axes.set_autoscale_on(False)
    axes.set_axis_off()


def _note(axes: Axes, text: str) -> None:
    """Write into the upper left corner of a picture."""
    box = {"facecolor": "black", "alpha": 0.6, "linewidth": 0, "pad": 1}
    axes.annotate(
        text, (0, 1), (1, -1), "axes fraction", "offset points", va="top", color="w", size=6, bbox=box, zorder=4
    )
