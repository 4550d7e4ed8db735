"""Draws the supervision of a pair of frames. Titles and legends stay text, which each page lays out by itself."""

import base64
import itertools
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.applications.inspection.model_errors import ModelErrors
from everypoint.applications.inspection.outcomes import PASSED, Outcome, Outcomes
from everypoint.base.artifacts.video import VideoMeta
from everypoint.geometry import raster_to_index, resize_nearest, scale_raster

Colour = tuple[int, int, int]  # RGB

COLOURS: dict[Outcome, Colour] = {  # kept ones are green to blue, and rejected ones warm
    Outcome.KEPT: (0, 190, 140),
    Outcome.CHAINED: (110, 205, 255),
    Outcome.OCCLUDED: (40, 95, 255),
    Outcome.SPARSE: (255, 255, 255),
    Outcome.CYCLE: (255, 80, 30),
    Outcome.APPEARANCE: (255, 225, 50),
    Outcome.DEPTH: (150, 90, 30),
    Outcome.LOST: (245, 110, 225),
    Outcome.LEAVES: (150, 150, 150),
}
OF_FLOWS = {
    Outcome.KEPT: "kept",
    Outcome.CHAINED: "kept by chaining",
    Outcome.OCCLUDED: "kept as occluded",
    Outcome.SPARSE: "from a sparse source",
    Outcome.CYCLE: "rejected by the cycle check",
    Outcome.APPEARANCE: "rejected by the appearance check",
    Outcome.DEPTH: "rejected by the depth mask",
    Outcome.LOST: "lost or occluded",
    Outcome.LEAVES: "leaves the frame",
}
OF_TABLE = OF_FLOWS | {Outcome.KEPT: "in the table"}
OF_TRACKS = OF_FLOWS | {Outcome.KEPT: "visible in both frames"}
THINNED: Colour = (120, 95, 190)
ERROR_COLOURS: tuple[Colour, ...] = ((60, 130, 255), (130, 220, 235), (255, 235, 110), (255, 145, 40), (240, 30, 50))
ERROR_BOUNDS_PX = (2, 4, 8, 16)  # between these colours, in a frame of REFERENCE_SIDE
REFERENCE_SIDE = 854
MAX_LINES = 150  # more would hide the frame
SUBPIXEL_BITS = 4
JPEG_QUALITY = 70


class LegendEntry(NamedTuple):
    """One colour of a panel."""

    colour: str  # as #rrggbb
    label: str
    amount: str  # a count or a share


class Panel(NamedTuple):
    """One picture, uint8 [h, w, 3] RGB."""

    title: str
    image: np.ndarray
    legend: Sequence[LegendEntry]

    @property
    def data_url(self) -> str:
        """The image for a page. Its colours are not subsampled, since the dots are small."""
        options = [cv2.IMWRITE_JPEG_QUALITY, JPEG_QUALITY]
        options += [cv2.IMWRITE_JPEG_SAMPLING_FACTOR, cv2.IMWRITE_JPEG_SAMPLING_FACTOR_444]
        encoded = cv2.imencode(".jpg", cv2.cvtColor(self.image, cv2.COLOR_RGB2BGR), options)[1]
        return f"data:image/jpeg;base64,{base64.b64encode(encoded.tobytes()).decode()}"


class Canvas:
    """One frame in dim grey, ``side`` px along its longer side, to draw on in raster pixels of the original."""

    def __init__(self, frame: np.ndarray, meta: VideoMeta, side: int) -> None:
        self._original = meta.original_size
        shape = np.multiply(self._original, (1, meta.pixel_aspect))
        height, width = np.maximum(1, np.rint(shape * side / shape.max())).astype(int).tolist()
        method = cv2.INTER_AREA if width < frame.shape[1] else cv2.INTER_LINEAR
        grey = cv2.resize(cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY), (width, height), interpolation=method)
        self._size = height, width
        self.image: np.ndarray = cv2.cvtColor((0.6 * grey).astype(np.uint8), cv2.COLOR_GRAY2RGB)

    def tint(self, cells: np.ndarray, colour: Colour, opacity: float) -> None:
        """Colour some of the cells bool [h, w] that tile the frame."""
        mask = resize_nearest(cells, self._size)
        self.image[mask] = (1 - opacity) * self.image[mask] + opacity * np.array(colour)

    def dots(self, xy: np.ndarray, colour: Colour, total: int) -> None:
        """Draw points [N, 2], smaller the more the picture has in ``total``."""
        spacing = np.sqrt(np.prod(self._size) / max(total, 1))
        radius = round(np.clip(0.25 * spacing, 0.7, 3.0) * 2**SUBPIXEL_BITS)
        for centre in self._subpixels(xy):
            cv2.circle(self.image, centre, radius, colour, cv2.FILLED, cv2.LINE_AA, SUBPIXEL_BITS)

    def lines(self, starts: np.ndarray, ends: np.ndarray, colour: Colour) -> None:
        """Draw lines between points [N, 2]."""
        for start, end in zip(self._subpixels(starts), self._subpixels(ends), strict=True):
            cv2.line(self.image, start, end, colour, 1, cv2.LINE_AA, SUBPIXEL_BITS)

    def _subpixels(self, xy: np.ndarray) -> list[list[int]]:
        limit = 10 * max(self._size)  # OpenCV takes 32 bits, and a model that has diverged gives any number
        index = np.nan_to_num(raster_to_index(scale_raster(xy, self._original, self._size))).clip(-limit, limit)
        return list(np.rint(index * 2**SUBPIXEL_BITS).astype(int).tolist())


def flow_panel(title: str, canvas: Canvas, pixels: np.ndarray) -> Panel:
    """The outcome of the filter for each pixel, with the shares of the frame."""
    legend = []
    for outcome, colour in COLOURS.items():
        if (cells := pixels == outcome).any():
            canvas.tint(cells, colour, 0.3 if outcome == Outcome.KEPT else 0.65)  # the frame shows through most of it
            legend.append(_entry(colour, OF_FLOWS[outcome], percent(float(cells.mean()))))
    return Panel(title, canvas.image, legend)


def points_panel(title: str, canvas: Canvas, found: Outcomes, labels: Mapping[Outcome, str]) -> Panel:
    """The rows of a table or the long tracks as dots, over the pixels that were thinned out."""
    legend = []
    if found.thinned and found.pixels is not None:
        canvas.tint(np.isin(found.pixels, PASSED), THINNED, 0.4)
    for outcome, colour in COLOURS.items():
        if len(xy := found.xy[found.outcome == outcome]):
            canvas.dots(xy, colour, len(found.xy))
            legend.append(_entry(colour, labels[outcome], f"{len(xy):,}"))
    if found.thinned:
        legend.append(_entry(THINNED, "thinned out of the table", f"{found.thinned:,}"))
    return Panel(title, canvas.image, legend)


def error_panel(title: str, canvas: Canvas, errors: ModelErrors, size: tuple[int, int]) -> Panel:
    """The correspondences in their first frame, coloured by the model's error. ``size`` is the original (H, W)."""
    bounds, legend = _error_bounds(size), []
    labels = [f"{low:g} to {high:g} px" for low, high in itertools.pairwise([0, *bounds])]
    labels.append(f"{bounds[-1]:g} px or more")
    classes = np.digitize(errors.error, bounds)
    for number, (colour, label) in enumerate(zip(ERROR_COLOURS, labels, strict=True)):
        canvas.dots(xy := errors.xy_i[classes == number], colour, len(classes))
        legend.append(_entry(colour, label, f"{len(xy):,}"))
    return Panel(title, canvas.image, legend)


def target_panel(title: str, canvas: Canvas, errors: ModelErrors, size: tuple[int, int]) -> Panel:
    """The correspondences in their second frame, with lines from some of the missed ones to the model's positions."""
    bounds = _error_bounds(size)
    classes = np.digitize(errors.error, bounds)
    missed = np.flatnonzero((errors.error >= bounds[1]) & np.isfinite(errors.error))
    drawn = missed[:: max(1, -(-len(missed) // MAX_LINES))]
    for number, colour in enumerate(ERROR_COLOURS):
        canvas.dots(errors.xy_j[classes == number], colour, len(classes))
    canvas.lines(errors.xy_j[drawn], errors.predicted[drawn], white := (255, 255, 255))
    label = f"line to the model's position, for errors from {bounds[1]:g} px"
    return Panel(title, canvas.image, [_entry(white, label, f"{len(drawn):,} of {len(missed):,}")])


def percent(share: float) -> str:
    """A share 0..1 as text."""
    return f"{100 * share:.1f} %"


def _error_bounds(size: tuple[int, int]) -> np.ndarray:
    """The errors in px at which the colour changes. They double with the size of the frame."""
    return np.multiply(ERROR_BOUNDS_PX, 2.0 ** max(-1, round(np.log2(max(size) / REFERENCE_SIDE))))


def _entry(colour: Colour, label: str, amount: str) -> LegendEntry:
    return LegendEntry(f"#{bytes(colour).hex()}", label, amount)
