"""Videos of a spot whose place every frame shows, so that each program's own decoder decides what is right."""

import dataclasses
import json
import subprocess
from pathlib import Path

import cv2
import numpy as np
import pytest
from imageio_ffmpeg import get_ffmpeg_exe

import everypoint
from tests.shared import ROOT

OTHERS = ROOT / ".venv-hosts/others/bin/python"
FRAMES, SIZE, EXACT = 16, (64, 96), 0.05
PLACES = np.column_stack([14.3 + 4.1 * np.arange(FRAMES), 20.7 + 1.3 * np.arange(FRAMES)])  # raster
STAMPS = {"constant": "N*20", "dropped": "20*(N+gte(N,2)+2*gte(N,9))", "slower": "if(lt(N,6),N*20,120+(N-6)*50)"}


def spot(image):
    """The raster position of the spot in a picture."""
    grey = np.asarray(image, float).reshape(*SIZE, -1)[..., 0]
    return (np.indices(SIZE)[::-1] * grey).sum((1, 2)) / grey.sum() + 0.5


def elsewhere(script, *arguments):
    """The last line, as JSON, that a script of this folder prints in the environment of Blender and DeepLabCut."""
    if not OTHERS.exists():
        pytest.skip("needs Blender and DeepLabCut: make test-hosts")
    command = [OTHERS, "-P", Path(__file__).with_name(script), *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout[-1000:] + done.stderr[-3000:]
    return json.loads([line for line in done.stdout.splitlines() if line.startswith("{")][-1])


def exact_tracks(video, **frames):
    """The true track of the spot, with all that everypoint notes about the video."""
    found = everypoint.track(video, [(0, 9, 9)], ["spot"], preset="draft", on_cut="ignore", **frames)
    seen = np.ones_like(found.visible)
    return dataclasses.replace(found, xy=PLACES[found.source_frames, None], visible=seen, confidence=1.0 * seen)


@pytest.fixture(params=[*STAMPS, "images"])
def video(request, tmp_path):
    (tmp_path / "shot").mkdir()
    y, x = np.indices(SIZE) + 0.5
    for t, (a, b) in enumerate(PLACES):
        image = 250 * np.exp(-((x - a) ** 2 + (y - b) ** 2) / 18)
        cv2.imwrite(str(tmp_path / f"shot/shot.{1001 + t}.png"), image.round().astype(np.uint8))
    if request.param == "images":
        return tmp_path / "shot"
    command = [
        get_ffmpeg_exe(),
        "-v",
        "error",
        "-r",
        "30",
        "-start_number",
        "1001",
        "-i",
        tmp_path / "shot/shot.%d.png",
    ]
    command += ["-vf", f"settb=1/600,setpts='{STAMPS[request.param]}'", "-fps_mode", "passthrough"]
    subprocess.run(
        [*command, "-enc_time_base", "1:600", "-qp", "0", "-pix_fmt", "yuv420p", tmp_path / "shot.mp4"], check=True
    )
    return tmp_path / "shot.mp4"
