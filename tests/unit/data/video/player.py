"""What a player shows of a video file, according to ffmpeg alone."""

import re
import subprocess
from typing import NamedTuple

import numpy as np
from imageio_ffmpeg import get_ffmpeg_exe


class Played(NamedTuple):
    frames: np.ndarray  # int [T, H, W, 4], upright
    times: np.ndarray  # seconds from the first frame
    beeps: list[float]  # when each begins, on the same clock
    tags: tuple[str, str]  # primaries and transfer
    aspect: float  # of a pixel
    log: str


def play(path):
    decoder = ["-c:v", "libvpx-vp9"] if path.suffix == ".webm" else []  # ffmpeg's own ignores alpha
    command = [
        get_ffmpeg_exe(), "-nostdin", "-nostats", "-copyts", *decoder, "-i", path,
        "-vf", "showinfo,scale=flags=accurate_rnd+full_chroma_int", "-fps_mode", "passthrough",
        "-pix_fmt", "rgba", "-f", "rawvideo", "-",
    ]  # fmt: skip
    done = subprocess.run(command, capture_output=True, check=True)
    log = done.stderr.decode()
    wide, high, width, height = map(int, re.search(r"sar:(\d+)/(\d+) s:(\d+)x(\d+)", log).groups())
    frames = np.frombuffer(done.stdout, np.uint8).reshape(-1, height, width, 4).astype(int)
    times = np.array(re.findall(r"pts_time:(\S+)", log), float)
    beeps = [time - times[0] for time in _beeps(path)] if "Audio:" in log else []
    tags = re.search(r"color_primaries:(\S+) color_trc:([\w-]+)", log).groups()
    return Played(frames, times - times[0], beeps, tags, wide / high or 1.0, log)


def _beeps(path):
    listen = ["-vn", "-af", "apad=pad_dur=0.1,silencedetect=n=-20dB:d=0.02", "-f", "null", "-"]
    done = subprocess.run(
        [get_ffmpeg_exe(), "-nostdin", "-copyts", "-i", path, *listen], capture_output=True, check=True
    )
    return [float(time) for time in re.findall(rb"silence_end: (\S+)", done.stderr)[:-1]]  # the last is the file's end
