"""Memory, disk and time of tracking 10 points through a long 1080p video, by `everypoint run` and by `track`.

    python benchmarks/speed/streaming.py 1800 18000 [--preset draft] [--only run]

The video repeats 240 frames of a texture that moves in a circle, so every position is known. Eight points start in the
first frame and two in the middle one, from where they are tracked backwards too. Memory is the peak of all processes
together, ffmpeg included, with shared pages counted once. Overlays are not drawn.
"""

import argparse
import contextlib
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import cv2
import numpy as np
import psutil
from imageio_ffmpeg import get_ffmpeg_exe

from benchmarks.common.runs import markdown, provenance
from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.data.video.writing.encode import write_mp4

SIZE, PERIOD, RADIUS, POINTS = (1080, 1920), 240, 100, 10
TRACK = """
import sys, numpy, everypoint
points = numpy.loadtxt("long.queries.csv", delimiter=",", skiprows=1)
everypoint.track("long.mp4", points, preset=sys.argv[1]).save("results/tracks.npz")
"""


def shifts(count: int) -> np.ndarray:
    """Where the frames lie in the texture, int [T, 2]: even numbers, so that colours move with the rest."""
    angle = 2 * np.pi * np.arange(count) / PERIOD
    return 2 * np.round(RADIUS / 2 * (1 + np.column_stack([np.cos(angle), np.sin(angle)]))).astype(int)


def write_loop(path: Path) -> None:
    """Encode one turn of the circle."""
    height, width = SIZE
    noise = np.random.default_rng(0).integers(0, 256, (height // 16, width // 16, 3), np.uint8)
    texture = cv2.resize(noise, (width + 2 * RADIUS, height + 2 * RADIUS), interpolation=cv2.INTER_CUBIC)
    write_mp4(path, (texture[y : y + height, x : x + width] for x, y in shifts(PERIOD)), 30, crf=28)


def write_video(loop: Path, folder: Path, count: int) -> np.ndarray:
    """Write ``long.mp4``, without encoding it again, and its queries. Returns the true tracks [T, N, 2]."""
    command = [get_ffmpeg_exe(), "-v", "error", "-stream_loop", "-1", "-i", str(loop), "-c", "copy"]
    subprocess.run([*command, "-frames:v", str(count), str(folder / "long.mp4")], check=True)
    truth = np.random.default_rng(1).uniform((400, 400), (1700, 900), (POINTS, 2)) - shifts(count)[:, None]
    starts = [0] * (POINTS - 2) + [count // 2] * 2
    rows = [f"{t},{truth[t, n, 0]:.2f},{truth[t, n, 1]:.2f}\n" for n, t in enumerate(starts)]
    (folder / "long.queries.csv").write_text("t,x,y\n" + "".join(rows), encoding="utf-8")
    (folder / "workflow_config.yaml").write_text("overlay: {enabled: false}\n", encoding="utf-8")
    return truth


def watched(command: list[str], folder: Path) -> tuple[float, float]:
    """Run a command; returns its peak of memory in MB, and its processor time in seconds."""
    before, peak = os.times(), 0
    with psutil.Popen(command, cwd=folder, stdout=sys.stderr) as process:
        while process.poll() is None:
            with contextlib.suppress(psutil.Error):  # one of them has just ended
                every = [process, *process.children(recursive=True)]
                peak = max(peak, sum(one.memory_full_info().pss for one in every))
            with contextlib.suppress(psutil.TimeoutExpired):
                process.wait(0.5)
    if process.returncode:
        raise SystemExit(f"{command} failed")
    after = os.times()
    return peak / 1e6, after.children_user + after.children_system - before.children_user - before.children_system


def measure(loop: Path, count: int, preset: str, way: str) -> list[str]:
    """One row."""
    commands = {"run": ["-m", "everypoint", "run", "long.mp4", "--methods", preset], "track": ["-c", TRACK, preset]}
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        truth = write_video(loop, folder, count)
        (folder / "results").mkdir()
        megabytes, seconds = watched([sys.executable, *commands[way]], folder)
        files = [path.stat() for path in folder.rglob("*") if path.is_file() and path.stem != "long"]
        written = sum({file.st_ino: file.st_size for file in files}.values())
        tracks = load_tracks(next(folder.rglob("tracks.npz")))
    error = np.linalg.norm(tracks.xy - truth[: len(tracks.xy)], axis=-1)
    numbers = f"{megabytes:.0f}", f"{written / 1e6:.0f}", f"{seconds:.0f}", f"{np.quantile(error, 0.99):.2f}"
    return [str(len(tracks.xy)), preset, way, *numbers]


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("frames", type=int, nargs="+")
    parser.add_argument("--preset", default="draft")
    parser.add_argument("--only", choices=["run", "track"])
    arguments = parser.parse_args()
    header = ["frames", "preset", "by", "memory MB", "disk MB", "processor s", "99 % of errors below, px"]
    with tempfile.TemporaryDirectory() as temporary:
        write_loop(loop := Path(temporary) / "loop.mp4")
        ways = [arguments.only] if arguments.only else ["run", "track"]
        rows = [measure(loop, count, arguments.preset, way) for count in arguments.frames for way in ways]
    print(f"{provenance()}\n\n{markdown(header, rows)}")


if __name__ == "__main__":
    main()
