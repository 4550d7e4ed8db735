"""Positions, speeds, distances and angles over time, each with the uncertainty that follows from the tracks' own."""

import logging
import os
from collections.abc import Iterator, Mapping
from typing import Any, BinaryIO, NamedTuple

import numpy as np

from everypoint.applications.measure.smoothing import Smoother
from everypoint.applications.measure.units import in_units, seconds, unit_of
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import Tracks, csv_cell
from everypoint.base.artifacts.times import WITHHELD, are_repeats, withheld_note
from everypoint.config.applications.measure import MeasureOptions
from everypoint.config.load import checked
from everypoint.errors import InputError, nearest, require

MEAN_DISTANCE = np.sqrt(np.pi / 2)  # of a normal error in a plane, in standard deviations of one axis
STEP = 0.01  # px over which the scale at a place is measured
OF_A_POINT = {"x": "", "y": "", "vx": "/s", "vy": "/s", "speed": "/s"}  # with what follows the unit of length
OF_A_POINT |= {"ax": "/s2", "ay": "/s2", "acceleration": "/s2", "travelled": ""}
PER_FRAME = "frames"  # the time base of a source without a rate
NO_RATE = (
    "the video has no frame rate, so speeds are per frame; set capture_fps, "
    "or set frames.clock to names if the names of its images are times"
)

logger = logging.getLogger(__name__)


class Curve(NamedTuple):
    """One quantity in T frames: NaN where a point is hidden, and ``sd`` also where the tracks have no ``error``."""

    value: np.ndarray
    sd: np.ndarray  # standard deviation
    unit: str


class _Vector(NamedTuple):
    xy: np.ndarray  # [T, 2]
    covariance: np.ndarray  # [T, 2, 2]

    def variance(self, gradient: np.ndarray) -> np.ndarray:
        """The variance [T] of a quantity with this ``gradient`` [T, 2], by linear error propagation."""
        return np.vecdot(gradient, np.matvec(self.covariance, gradient))


class Measures:
    """What :meth:`everypoint.Tracks.measure` returns.

    Attributes:
        time: real seconds [T] since the first frame; NaN if they are unknown or withheld.
        smoothing: the method, in words.
        time_base: where the times come from: ``video`` or ``capture_fps``. With ``frames``, the source has no rate,
            and speeds are per frame. With ``withheld``, it contradicts itself, and speeds and accelerations are NaN.
        warning: a sentence if there are no times; else empty.
    """

    def __init__(self, tracks: Tracks, options: MeasureOptions) -> None:
        options.check_fits(tracks.frame_size)
        self._tracks, self._options = tracks, options
        self._columns = {str(name): n for n, name in enumerate(tracks.query_ids)}
        self.time = seconds(tracks, options.capture_fps)
        self.time_base, self.warning = "capture_fps" if options.capture_fps else tracks.time_base, ""
        if self.time_base.startswith("assumed"):
            self.time_base, self.warning = PER_FRAME, NO_RATE
        self._warned = False
        self.smoothing = f"Savitzky-Golay of order {options.order} over {options.window} frames"
        is_new = ~are_repeats(tracks.meta, len(self.time))  # a repeated picture is no new measurement
        self._measured, self._pictures = np.flatnonzero(is_new), np.cumsum(is_new) - 1
        cuts = np.searchsorted(self._measured, tracks.meta.get("cuts", ())).tolist()
        self._smoother = Smoother(self.time[is_new], options.window, options.order, cuts)
        if self.time_base == WITHHELD:
            self.warning = withheld_note(tracks.meta["time_conflict"])
        if self.warning:
            self.time = np.full_like(self.time, np.nan)
        length, time = unit_of(tracks, options), "frame" if self.time_base == PER_FRAME else "s"
        self._units = {name: length + per.replace("s", time) for name, per in OF_A_POINT.items()}
        self._units |= {"distance": length, "angle": "deg"}

    def point(self, name: str) -> dict[str, Curve]:
        """``x``, ``y``, ``vx``, ``vy``, ``speed``, ``ax``, ``ay``, ``acceleration`` and ``travelled`` of one point."""
        self._warn()
        return self._point(name)

    def _warn(self) -> None:
        if self.warning and not self._warned:
            logger.warning("%s", self.warning)
        self._warned = True

    def _point(self, name: str) -> dict[str, Curve]:
        place, velocity, acceleration = self._motion(name)
        found = {"travelled": _travelled(place)}
        for prefix, vector in (("", place), ("v", velocity), ("a", acceleration)):
            found |= {prefix + axis: (vector.xy[:, n], vector.covariance[:, n, n]) for n, axis in enumerate("xy")}
        found |= {"speed": _length(velocity), "acceleration": _length(acceleration)}
        return {what: self._curve(what, *found[what]) for what in OF_A_POINT}

    def speed(self, name: str) -> Curve:
        """How fast a point moves. Raises :class:`InputError` if the times are withheld."""
        if self.time_base == WITHHELD:
            raise InputError(self.warning)
        return self.point(name)["speed"]

    def distance(self, one: str, other: str) -> Curve:
        """How far two points are apart."""
        a, b = self._motion(one)[0], self._motion(other)[0]
        return self._curve("distance", *_length(_Vector(a.xy - b.xy, a.covariance + b.covariance)))

    def angle(self, one: str, vertex: str, other: str) -> Curve:
        """The angle at ``vertex``, 0 to 180 degrees."""
        a, b, c = (self._motion(name)[0] for name in (one, vertex, other))
        arms = np.stack([a.xy - b.xy, c.xy - b.xy])
        squares = np.vecdot(arms, arms)[..., None]
        u, v = arms[..., ::-1] * (-1, 1) / np.where(squares > 0, squares, np.nan)  # how their directions change
        radians = np.abs(np.angle((u @ (1, 1j)) * (v @ (1, -1j))))
        variance = a.variance(u) + b.variance(u - v) + c.variance(v)
        return self._curve("angle", np.degrees(radians), np.degrees(1) ** 2 * variance)

    def table(self) -> Any:
        """All measures as a ``pandas.DataFrame`` with the rows and columns of ``measures.csv``."""
        pandas = require("pandas", "a table of measures")
        parts = list(self._rows())
        found = pandas.DataFrame(np.reshape([rows for _, rows in parts], (-1, len(self._header))), columns=self._header)
        found.insert(0, "id", np.repeat([name for name, _ in parts], len(self.time)))
        frames = np.tile(self._tracks.source_frames, len(parts))
        return found.astype({"t": int}).assign(smoothing=self.smoothing, frame=frames, time_base=self.time_base)

    def save(self, path: str | os.PathLike[str]) -> None:
        """Write ``measures.csv``: one row per frame and point, distance or angle."""
        numbers = "%d,%.9g" + ",%.6g,%.2g" * len(self._units)
        ends = [f"{self.smoothing},{frame},{self.time_base}\n" for frame in self._tracks.source_frames]

        def write(file: BinaryIO) -> None:
            file.write(f"id,{','.join(self._header)},smoothing,frame,time_base\n".encode())
            for name, rows in self._rows():
                cell, lines = csv_cell(name), ((numbers % tuple(row)).replace("nan", "") for row in rows.tolist())
                file.write("".join(f"{cell},{line},{end}" for line, end in zip(lines, ends, strict=True)).encode())

        atomic.write_with(path, write)

    @property
    def _header(self) -> list[str]:
        pairs = ((f"{what}_{unit.replace('/', '_')}", f"{what}_sd") for what, unit in self._units.items())
        return ["t", "time_s", *(name for pair in pairs for name in pair)]

    def _rows(self) -> Iterator[tuple[str, np.ndarray]]:
        """The id and the numbers [T, columns] of each point, distance and angle."""
        self._warn()
        none = np.full((2, len(self.time)), np.nan)
        for ids in (*zip(self._columns), *self._options.distances, *self._options.angles):
            curves = self.of(*ids)
            columns = (column for what in self._units for column in curves.get(what, none)[:2])
            yield " - ".join(ids), np.column_stack([np.arange(len(self.time)), self.time, *columns])

    def of(self, *ids: str) -> dict[str, Curve]:
        """All curves of one point, the ``distance`` of two, or the ``angle`` of three."""
        if len(ids) == 1:
            return self._point(*ids)
        return {"distance": self.distance(*ids)} if len(ids) == 2 else {"angle": self.angle(*ids)}

    def _curve(self, what: str, value: np.ndarray, variance: np.ndarray) -> Curve:
        return Curve(value, np.sqrt(variance), self._units[what])

    def _motion(self, name: str) -> list[_Vector]:
        """Position, velocity and acceleration of a point.

        How errors of neighbouring frames depend on each other is unknown, so each side gets the less favourable case:
        smoothing does not lessen the error of a position, and differences do not cancel it.
        """
        if name not in self._columns:
            raise InputError(f"there is no track {name!r} to measure", cure=nearest(name, list(self._columns)[:100]))
        tracks, n = self._tracks, self._columns[name]
        xy = np.where(tracks.visible[:, n, None], tracks.xy[:, n], np.nan)[self._measured]
        near = in_units(xy[:, None] + np.array([(0, 0), (STEP, 0), (0, STEP)]), self._options, tracks)
        spread = (near[:, 1:] - near[:, :1]) / STEP * tracks.error[self._measured, n, None, None] / MEAN_DISTANCE
        covariance = spread.mT @ spread
        frames, weights = self._smoother.weights(np.isfinite(near[:, 0, 0]))
        if self.time_base == WITHHELD:
            weights[1:] = np.nan
        values = np.einsum("dtw,twi->dti", weights, near[frames, 0])
        others = np.einsum("dtw,twij->dtij", weights[1:] ** 2, covariance[frames])
        return list(map(_Vector, values[:, self._pictures], np.stack([covariance, *others])[:, self._pictures]))


def _direction(xy: np.ndarray) -> np.ndarray:
    angle = np.arctan2(xy[:, 1], xy[:, 0])
    return np.column_stack([np.cos(angle), np.sin(angle)])


def _length(vector: _Vector) -> tuple[np.ndarray, np.ndarray]:
    return np.linalg.norm(vector.xy, axis=1), vector.variance(_direction(vector.xy))


def _travelled(place: _Vector) -> tuple[np.ndarray, np.ndarray]:
    """The length of the way so far, straight across gaps, and its variance."""
    seen = np.isfinite(place.xy[:, 0])
    known = _Vector(place.xy[seen], place.covariance[seen])
    steps = np.diff(known.xy, axis=0, prepend=known.xy[:1])
    arriving = _direction(steps) * (np.arange(len(steps)) > 0)[:, None]
    bends = known.variance(arriving - np.roll(arriving, -1, axis=0))
    way, variance = np.full((2, len(seen)), np.nan)
    way[seen] = np.linalg.norm(steps, axis=1).cumsum()
    variance[seen] = bends.cumsum() - bends + known.variance(arriving)
    return way, variance


def measures_of(tracks: Tracks, options: Mapping[str, Any]) -> Measures:
    """See :meth:`everypoint.Tracks.measure`. The options replace those with which the tracks were calibrated."""
    return Measures(tracks, measure_options(tracks, options))


def measure_options(tracks: Tracks, options: Mapping[str, Any]) -> MeasureOptions:
    """The options with which the tracks were calibrated, updated with these."""
    return checked(MeasureOptions, {**tracks.meta.get("measure", {}), **options}, "measure")
