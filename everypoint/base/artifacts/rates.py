"""Videos whose frame rate varies, as phones and screen recorders make them, in programs that count frames evenly."""

import dataclasses
from collections.abc import Sequence

import numpy as np

from everypoint.base.artifacts.stored_tracks import Tracks

USUAL = (8, 10, 12, 15, 20, 24, 25, 30, 48, 50, 60, 90, 100, 120, 144, 200, 240, 480, 960)
EARLY = 0.25  # of a frame that a time stamp may lie behind its place


def steady_rate(times: Sequence[float]) -> float:
    """The standard frame rate that is nearest to the 10th percentile of the intervals between ``times``."""
    shortest = np.quantile(np.diff(times), 0.1)
    return float(min(USUAL, key=lambda rate: abs(np.log(rate * max(shortest, 1e-4)))))


def as_played(tracks: Tracks) -> Tracks:
    """Tracks of a time-lapse or a high-speed stack with the times at which it is played. Others stay as they are."""
    meta = dict(tracks.meta)
    if not (rate := meta.pop("playback_fps", None)):
        return tracks
    fps = rate / int(meta.get("stride", 1))
    if meta.get("timed_by"):  # one photo or file is played after the other, whatever the time between them
        meta = {name: value for name, value in meta.items() if name not in ("times", "start_time")}
    elif "times" in meta:
        meta["times"] = [time * tracks.fps / fps for time in meta["times"]]
        meta["start_time"] = tracks.start_time * tracks.fps / fps
    return dataclasses.replace(tracks, fps=fps, meta=meta)


def played(tracks: Tracks) -> tuple[float, np.ndarray, np.ndarray]:
    """The rate at which a program plays the video, its frame numbers from 0, and the tracked frame that each shows.

    A frame that is shown for longer counts several times. Where only some frames were tracked, each counts once.
    """
    times, stride = tracks.meta.get("times"), int(tracks.meta.get("stride", 1))
    if "playback_fps" in tracks.meta:  # programs play a time-lapse like any other images
        return played(as_played(tracks))
    if not times or len(times) < 2:
        return tracks.fps * stride, tracks.source_frames, np.arange(len(tracks.xy))
    rate = steady_rate(times)
    places = np.ceil(np.array(times) * rate - EARLY).astype(int)
    numbers = np.unique(places) if stride > 1 else np.arange(places[-1] + 1)
    return rate, round(tracks.start_time * rate) + numbers, np.searchsorted(places, numbers, side="right") - 1


def steady(tracks: Tracks) -> Tracks:
    """Resample the tracks of a video of varying rate to the constant rate of :func:`played`. Others stay."""
    if len(tracks.meta.get("times", ())) < 2:
        return tracks
    rate, numbers, shown = played(tracks)
    if "playback_fps" in tracks.meta:
        rate = tracks.fps * int(tracks.meta.get("stride", 1))
    every = np.arange(numbers[0], numbers[-1] + 1)
    shown, between = shown[np.searchsorted(numbers, every, side="right") - 1], ~np.isin(every, numbers)
    parts = {name: getattr(tracks, name)[shown] for name in ("xy", "visible", "confidence")}
    parts["xy"][between], parts["visible"][between] = np.nan, False
    meta = {name: value for name, value in tracks.meta.items() if name != "times"}
    return dataclasses.replace(tracks, **parts, fps=rate, meta=meta | {"start": int(numbers[0]), "stride": 1})


def advice(times: Sequence[float]) -> str:
    """The warning that exported keyframes of a video of varying rate may not fit in a compositor."""
    rate = steady_rate(times)
    return (
        f"its frame rate varies, so exported keyframes lie at {rate:g} frames per second; if they do not fit in your "
        f"program, convert the video first: ffmpeg -i IN.mp4 -r {rate:g} OUT.mp4"
    )
