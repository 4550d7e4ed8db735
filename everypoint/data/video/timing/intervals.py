"""Recover the intervals between photos from a clock that drops fractions of its unit, or has summer time.

Photos every 2.5 s have steps of 2 and 3 s in their names, and those of a burst share a second. Speeds from such steps
would swing, or be infinite.
"""

import datetime
import functools
import zoneinfo

import numpy as np

HOUR_SECONDS = 3600
MAX_LEAPS = 100  # that are examined, since each takes a millisecond
MAX_SPREAD = 1.2  # of the times around a steady line, in units of the clock; rounding alone gives less than 1


def without_summer_time(seconds: np.ndarray, places: np.ndarray, origin: float | None, resolution: float) -> np.ndarray:
    """The readings of a local clock in the order of the photos, without its leaps of one hour.

    A step that is an hour longer than usual may be a real pause, unless clocks are changed on that night somewhere.
    For ``places`` see :func:`true_times`, and for ``origin`` :class:`.name_clocks.Clock`.
    """
    steps, counts = np.diff(seconds), np.diff(places)
    if origin is None or len(steps) < 3:
        return seconds
    usual = np.median(steps / counts)
    leaps = steps - usual * counts
    is_hour = np.abs(np.abs(leaps) - HOUR_SECONDS) <= max(2 * resolution, min(0.05 * usual, 60))
    shifts = np.zeros(len(seconds))
    for t in np.flatnonzero(is_hour | ((steps < 0) & (steps > -HOUR_SECONDS)))[:MAX_LEAPS]:
        if (is_hour[t] and steps[t] < 0) or is_change_of_clocks(origin, seconds[t], seconds[t + 1], leaps[t]):
            shifts[t + 1] = -np.sign(leaps[t]) * HOUR_SECONDS
    return np.asarray(seconds + shifts.cumsum())


def is_change_of_clocks(origin: float | None, before: float, after: float, leap: float) -> bool:
    """Whether the clocks of some time zone are moved by an hour between two readings, in the direction of ``leap``."""
    if origin is None:
        return False
    first, second = (datetime.datetime.fromtimestamp(origin + reading, datetime.UTC) for reading in (before, after))
    elapsed = (
        second.replace(tzinfo=zone, fold=1).timestamp() - first.replace(tzinfo=zone).timestamp() for zone in _zones()
    )
    return any(abs(after - before - seconds - np.sign(leap) * HOUR_SECONDS) < 1 for seconds in elapsed)


@functools.cache
def _zones() -> list[zoneinfo.ZoneInfo]:
    return list(map(zoneinfo.ZoneInfo, zoneinfo.available_timezones()))


def true_times(seconds: np.ndarray, resolution: float, places: np.ndarray) -> np.ndarray | None:
    """Rising times from 0 for sorted readings of a clock; None if it is too coarse to tell them.

    ``places`` count the photos that were taken, including those that are missing now.
    """
    ticks = (seconds - seconds[0]) / resolution
    steps = np.diff(ticks)
    if np.median(steps) == 0 and (np.count_nonzero(steps) < 2 or np.median(steps[steps > 0]) > 1.5):
        return None  # such as the time at which each session or burst has started
    # Rounding lengthens a step by at most one tick, so a longer step is a real pause.
    pauses = np.flatnonzero(steps / np.diff(places) > np.median(steps) + 1.001) + 1
    runs = map(_of_run, np.split(ticks, pauses), np.split(places, pauses))
    times = np.concatenate(list(runs)) * resolution
    return (times - times[0]).round(6)


def _of_run(ticks: np.ndarray, places: np.ndarray) -> np.ndarray:
    """The times of photos without a pause: a line if rounding explains the steps, else the readings themselves."""
    steps = np.diff(ticks).round(3)
    changes = np.flatnonzero(steps) + 1
    has_ties = len(changes) < len(steps)
    is_rounded = has_ties or len(steps) - np.unique(steps, return_counts=True)[1].max(initial=0) > 1
    if is_rounded and len(changes) > 1:  # a single odd step is more likely real
        fitted = changes if has_ties else slice(None)  # the first photo of a second is the nearest to its reading
        line = np.polyval(np.polyfit(places[fitted], ticks[fitted], 1), places)
        if np.ptp(line - ticks) < MAX_SPREAD:
            return np.asarray(line + np.mean(ticks - line) + 0.5 * has_ties)
    _, firsts, which, counts = np.unique(ticks, return_index=True, return_inverse=True, return_counts=True)
    return np.asarray(ticks + (np.arange(len(ticks)) - firsts[which]) / counts[which])
