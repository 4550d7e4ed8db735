"""Tracks the clips of a folder with one tracker, and skips those that are finished.

    python -m benchmarks.accuracy.worker CLIPS TRACKS TRACKER_AS_JSON ORIGIN_AS_JSON

It uses only the public interface of everypoint, so that ``PYTHONPATH`` may name the package of an earlier commit.
"""

import contextlib
import json
import os
import sys
import time
from pathlib import Path
from typing import Any

import cv2
import numpy as np

import everypoint
from benchmarks.accuracy.lucas_kanade import lucas_kanade

PROCESS = Path("/proc/self")
WARM_UP_STEPS = {"optimize": {"steps": 3}}


def track(video: np.ndarray | Path, queries: np.ndarray, tracker: dict[str, Any]) -> dict[str, np.ndarray]:
    """The arrays of the tracks, by their names in ``everypoint.Tracks``."""
    if tracker["preset"] == "lucas-kanade":
        xy, visible = lucas_kanade(video, queries)
        return {"xy": xy, "visible": visible, "confidence": np.full(visible.shape, np.nan)}
    settings = {"preset": tracker["preset"], "options": tracker["options"], "device": "cpu", "on_cut": "ignore"}
    if tracker["fits_model"]:
        found = everypoint.fit(video, **settings).track(queries)
    else:
        found = everypoint.track(video, queries, **settings)
    return {"xy": found.xy, "visible": found.visible, "confidence": found.confidence}


def warm_up(tracker: dict[str, Any]) -> None:
    """Load the weights and the compiled loops on a tiny clip, so that the times of the others exclude that."""
    wall = cv2.resize(np.random.default_rng(0).integers(0, 256, (16, 24, 3), np.uint8), (96, 64))
    frames = np.stack([wall[:, t : t + 64] for t in range(4)])
    options = tracker["options"] | (WARM_UP_STEPS if tracker["fits_model"] else {})
    track(frames, np.array([(0, 5 * n, 30) for n in range(1, 11)], float), tracker | {"options": options})


def processor_seconds() -> float:
    """The time of this process and of its finished children, such as decoders."""
    return time.process_time() + sum(os.times()[2:4])  # the latter counts in steps of 10 ms


def peak_megabytes() -> float:
    """The most memory that this process has used since the last call; NaN unless on Linux."""
    with contextlib.suppress(OSError):
        peak = int((PROCESS / "status").read_text("utf-8").split("VmHWM:")[1].split()[0]) / 1024
        (PROCESS / "clear_refs").write_text("5", "utf-8")  # resets the peak; see proc(5)
        return peak
    return np.nan


def track_folder(clips: Path, tracks: Path, tracker: dict[str, Any], origin: str) -> None:
    """Write ``NAME.npz`` into ``tracks`` for each clip, with its time, its memory and the text ``origin``."""
    missing = [path for path in sorted(clips.glob("*.npz")) if not (tracks / path.name).exists()]
    if missing:
        tracks.mkdir(parents=True, exist_ok=True)
        warm_up(tracker)
    for path in missing:
        with np.load(path) as clip:
            video, queries = clip["frames"] if "frames" in clip else Path(str(clip["path"])), clip["queries"]
        peak_megabytes()
        began = processor_seconds()
        found = track(video, queries, tracker)
        found |= {"seconds": np.array(processor_seconds() - began), "megabytes": np.array(peak_megabytes())}
        with (unfinished := tracks / f"{path.name}.{os.getpid()}.tmp").open("wb") as file:
            np.savez(file, allow_pickle=False, origin=origin, **found)
        unfinished.replace(tracks / path.name)


if __name__ == "__main__":
    cv2.setNumThreads(1)
    track_folder(Path(sys.argv[1]), Path(sys.argv[2]), json.loads(sys.argv[3]), sys.argv[4])
