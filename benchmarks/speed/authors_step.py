"""Times ``train_one_step`` of OmniMotion's authors, from a checkout that the user names. It needs their packages."""

import importlib
import sys
import tempfile
from pathlib import Path

import cv2
import torch

from benchmarks.speed.step import scene, seconds_of

LATE_STEP = 60_001  # at which every loss term counts
WARM_UP, REPEATS = 5, 20


def milliseconds(checkout: str, device: str, *, tiny: bool) -> float:
    """The mean time of a step with their default configuration and TF32. The batch is ready, which favours them."""
    images, _ = scene()
    pairs, points = (2, 4) if tiny else (8, 256)
    sys.path.insert(0, checkout)
    with tempfile.TemporaryDirectory() as folder:
        (Path(folder) / "color").mkdir()
        for number, image in enumerate(images):
            cv2.imwrite(Path(folder) / "color" / f"{number:05}.jpg", image)
        sys.argv[1:] = ["--config", f"{checkout}/configs/default.txt", "--data_dir", folder, "--save_dir", folder]
        trainer = importlib.import_module("trainer").BaseTrainer(
            importlib.import_module("config").config_parser(), device
        )
    start = torch.rand(pairs, points, 2) * (min(images.shape[1:3]) - 2)
    batch = {
        "ids1": torch.arange(pairs) + 1,
        "ids2": torch.arange(pairs) + 5,
        "pts1": start,
        "pts2": start + 1,
        "gt_rgb1": torch.rand(pairs, points, 3),
        "weights": torch.ones(pairs, points, 1),
    }
    torch.backends.cuda.matmul.allow_tf32 = True  # the default of their torch

    def steps(count: int) -> None:
        for _ in range(count):
            trainer.train_one_step(LATE_STEP, batch)

    steps(WARM_UP)
    return 1e3 * seconds_of(lambda: steps(REPEATS), device) / REPEATS
