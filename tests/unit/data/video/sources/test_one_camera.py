"""The pixels tell whether a last digit counts cameras, or the pictures of a second."""

from collections.abc import Callable
from pathlib import Path

import cv2
import numpy as np
import pytest

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.sources.discover import discover, only_entry

pytestmark = pytest.mark.slow_repeats
WALL = cv2.GaussianBlur(np.random.default_rng(0).integers(0, 255, (64, 400), np.uint8), (0, 0), 2)


def view(left: int) -> np.ndarray:
    return WALL[:, left : left + 64]


def write(folder: Path, digits: int, count: int, picture: Callable[[int, int], np.ndarray]) -> Path:
    noise = np.random.default_rng(1).integers(0, 4, (count, 64, 64), np.uint8)
    for t in range(count):
        cv2.imwrite(folder / f"mouse_{t // digits:03d}_{t % digits}.png", picture(*divmod(t, digits)) + noise[t])
    return folder


@pytest.mark.parametrize(("per_second", "count"), [(4, 24), (2, 12), (3, 17), (5, 30)])
@pytest.mark.parametrize("speed", [1, 0, 3])
def test_the_pictures_of_each_second_are_one_video(tmp_path: Path, per_second: int, count: int, speed: int) -> None:
    folder = write(tmp_path, per_second, count, lambda second, shot: view(speed * (second * per_second + shot)))
    assert len(read_frames(only_entry(folder), FramesOptions(on_cut="ignore"))[0]) == count


@pytest.mark.parametrize(
    "picture",
    [
        pytest.param(lambda t, camera: view(t + 200 * camera), id="two views"),
        pytest.param(lambda t, camera: view(t + 4 * camera), id="stereo"),
        pytest.param(lambda t, camera: view(2 * camera), id="still stereo"),
        pytest.param(lambda t, camera: view(20 * t + camera), id="fast stereo"),
        pytest.param(lambda t, camera: view(t) // (1 + camera), id="two exposures"),
        pytest.param(lambda t, camera: view(20 * t + 200 * camera), id="unrelated"),
    ],
)
def test_cameras_stay_apart(tmp_path: Path, picture: Callable[[int, int], np.ndarray]) -> None:
    assert len(discover(write(tmp_path, 2, 12, picture))) == 2


@pytest.mark.parametrize("name", ["cam{camera}_{t:03d}", "cam{camera}_{second:03d}_{shot}"])
def test_names_that_state_their_camera_decide(tmp_path: Path, name: str) -> None:
    for camera, t in np.ndindex(2, 12):
        stem = name.format(camera=camera, t=t, second=t // 6, shot=t % 6)
        cv2.imwrite(tmp_path / f"{stem}.png", view(12 * camera + t))
    assert len(discover(tmp_path)) == 2
