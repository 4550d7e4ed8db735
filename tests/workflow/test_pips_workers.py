"""The training of PIPs++ with workers that are spawned, as on macOS and Windows."""

import os

import numpy as np
import pytest

from everypoint.pips_training.data import clip_files

SPAWN = "import multiprocessing\nmultiprocessing.set_start_method('spawn')\n"


@pytest.mark.slow
def test_it_trains_and_clips_of_another_length_are_one_sentence(training):
    folder = training()
    folder.forks = False  # only a new interpreter reads sitecustomize.py
    frames = np.random.default_rng(0).integers(0, 256, (4, 128, 128, 3), np.uint8)
    table = np.tile(np.float32([40, 50, 1, 1]), (4, 8, 1))
    clip_files.write_clip(clip_files.clip_folder(folder.folder / "clips", 0), frames, table, {})
    (folder.videos / "sitecustomize.py").write_text(SPAWN)
    environment = {"PYTHONPATH": os.pathsep.join(filter(None, [str(folder.videos), os.environ.get("PYTHONPATH")]))}
    train = {"source": "clips", "data": "clips", "steps": 1, "batch": 1, "points": 8, "size": [128, 128], "workers": 1}

    folder.configure(train=train | {"frames": 6, "iterations": 1})
    run = folder.run("--cores", "2", "train", environment=environment)
    assert run.code == 1
    assert "cannot be used: it has 4 frames and 8 tracks, but the options require 6 and 8;" in run.output
    assert "DataLoader" not in run.output

    folder.configure(train=train | {"frames": 4, "iterations": 1})
    folder.finished("--cores", "2", "train", environment=environment)
    assert list(folder.folder.rglob("model-000000001.pth"))
