"""The code and the configurations of docs/plugins.md, as a reader would copy them."""

import json
import os
import subprocess
import sys

import cv2
import numpy as np
import pytest
import yaml

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.config.reading.checking import deep_merge
from tests.plugins import install, install_page, page_blocks

pytestmark = pytest.mark.slow

FRAMES, PAN = 6, np.array([-2, -1])  # px per frame
WITHOUT_WEIGHTS = {"all": {"features": None, "semantic": None, "optimize": {"steps": 20}}}
FIT = """
import json, sys, everypoint, numpy
start = numpy.float32([[x, y] for x in (30, 50, 70) for y in (20, 40)])
options = json.loads(sys.argv[2])
for damping in (0, 10):
    options["model"]["damping"] = damping
    model = everypoint.fit(sys.argv[1], "motion-model", options=options)
    print(abs(model.map(start, 0, 5).detach().numpy() - start).mean())  # the model alone, without its long tracks
"""


def add_pan(video):
    """Write a panning video with its annotations."""
    wall = cv2.resize(np.random.default_rng(0).integers(0, 256, (20, 30, 3), np.uint8), (120, 80))
    video.mkdir()
    for t in range(FRAMES):
        cv2.imwrite(str(video / f"{t}.png"), wall[t : t + 64, 2 * t : 2 * t + 96])
    truth = np.random.default_rng(1).uniform((25, 20), (80, 50), (9, 2)) + np.arange(FRAMES)[:, None, None] * PAN
    points = (truth.swapaxes(0, 1) / (96, 64)).astype(np.float32)
    atomic.save_npz(video.with_suffix(".annotations.npz"), points=points, occluded=np.zeros((9, FRAMES), bool))


def test_lucas_kanade_is_scored_beside_quick_runs_in_shards_and_teaches_a_model(workspace, tmp_path, monkeypatch):
    assert len(page_blocks("python")[0].splitlines()) <= 20
    environment = install_page(tmp_path)
    keys = deep_merge(yaml.safe_load(page_blocks("yaml")[0]), {"overrides": WITHOUT_WEIGHTS})
    work = workspace(**keys)
    add_pan(work.videos / "pan")
    work.finished(environment=environment)
    for method in keys["methods"]:
        assert method in (work.results / "report.html").read_text()
        scores = atomic.read_json(work.results / "pan/evaluate" / method / "metrics.json")
        assert scores["modes"]["strided"]["average_jaccard"] > 0.9, method  # a pan is easy in both directions
    assert [folder.name.split("-")[0] for folder in (work.results / "pan/long_tracks").iterdir()] == ["plugin"]

    (tmp_path / "my_tracker.py").write_text(page_blocks("python")[0].replace("< 1", "< 1.5"))
    again = work.finished("-n", environment=environment).jobs
    assert {"tracks pan lucas-kanade", "optimize pan cadex-fast"} <= set(again)
    assert "tracks pan quick" not in again

    expected = everypoint.load_tracks(work.tracks("pan", "lucas-kanade"))
    work.configure(**keys | {"methods": ["lucas-kanade"], "results": "sharded", "shards": {"size": 2}})
    work.finished(environment=environment)
    (sharded,) = everypoint.open_dataset(work.folder / "sharded")
    assert np.array_equal(sharded.xy, expected.xy)

    # Results move to machines without the plug-in.
    assert len(everypoint.load_model(next(work.results.glob("pan/*/cadex-fast/model.*"))).track(grid=2).xy) == FRAMES

    monkeypatch.syspath_prepend(tmp_path)
    assert np.array_equal(
        everypoint.track(work.results / "pan", expected.queries, preset="lucas-kanade").xy, expected.xy
    )


def test_the_loss_damps_the_motion(tmp_path):
    add_pan(tmp_path / "pan")
    options = yaml.safe_load(page_blocks("yaml")[1])["overrides"]["motion-model"] | WITHOUT_WEIGHTS["all"]
    options |= {"source": "lucas-kanade", "optimize": {"steps": 60}}
    command = [sys.executable, "-c", FIT, tmp_path / "pan", json.dumps(options)]
    free, damped = map(float, subprocess.check_output(command, env=os.environ | install_page(tmp_path)).split())
    assert free == pytest.approx((FRAMES - 1) * np.abs(PAN).mean(), rel=0.2)
    assert damped < free / 2


def test_the_stateful_tracker_follows_a_pan(tmp_path, monkeypatch):
    (tmp_path / "my_stateful.py").write_text(page_blocks("python")[1])
    install(tmp_path, "my_stateful", {"stepwise": "my_stateful:track"})
    monkeypatch.syspath_prepend(tmp_path)
    add_pan(tmp_path / "pan")
    found = everypoint.track(tmp_path / "pan", [(2, 50, 30)], preset="stepwise")
    np.testing.assert_allclose(found.xy[:, 0], np.add((50, 30), np.outer(np.arange(FRAMES) - 2, PAN)), atol=0.1)
