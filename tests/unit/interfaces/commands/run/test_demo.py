"""What ``everypoint demo`` does before its workflow starts."""

from pathlib import Path

import cv2
import numpy as np
import pytest

from everypoint.__main__ import main
from everypoint.config.load import load_config
from everypoint.interfaces.commands.run import cli, demo


@pytest.fixture
def run_demo(tmp_path, monkeypatch, capsys):
    """Runs the command. Returns its configuration, and what it had printed when the workflow began."""
    monkeypatch.chdir(tmp_path)
    texture = cv2.resize(np.random.default_rng(0).integers(0, 256, (34, 80, 3), np.uint8), demo.FRAME_SIZE[::-1])
    writer = cv2.VideoWriter("sample.mp4", cv2.VideoWriter.fourcc(*"mp4v"), 25, demo.FRAME_SIZE[::-1])
    for t in range(80):  # the demo starts at frame 76
        writer.write(np.roll(texture, t, 1))
    writer.release()
    monkeypatch.setattr(demo, "fetch", {"bikes": Path("sample.mp4")}.get)
    started = []

    def snakemake(config, **_):
        assert cv2.VideoCapture("demo/first-tracks.mp4").get(cv2.CAP_PROP_FRAME_COUNT) == 4
        started.append((load_config(config), capsys.readouterr().out))
        return 0

    def run(*flags):
        assert main(["demo", *flags]) == 0
        return started.pop()

    monkeypatch.setattr(cli, "snakemake", snakemake)
    return run


def files_beside_the_clip():
    return {path.name for path in Path("demo/videos").glob("bikes.*.*")}


@pytest.mark.slow
def test_the_demo_names_its_first_tracks_before_the_workflow(run_demo):
    config, printed = run_demo()
    assert str(Path("demo/first-tracks.mp4").absolute()) in printed
    assert {"omnimotion-fast", "cadex-fast"} < set(config.methods)
    assert "occluder" not in config.per_video  # so that the models are scored too
    assert not config.geometry.enabled
    assert files_beside_the_clip() == {"bikes.mask.png"}
    assert Path("demo/videos/occluder.annotations.npz").exists()


@pytest.mark.slow
def test_the_full_demo_replaces_the_short_one_and_then_keeps_its_models(run_demo):
    run_demo()
    full, _ = run_demo("--all")
    again, printed = run_demo()
    assert full.geometry.enabled
    assert again == full
    assert "Continuing the full demo" in printed
    assert files_beside_the_clip() == {"bikes.objects.csv", "bikes.propagate.png"}
