"""The examples in the library's docstrings print what they show.

The notebook's cells run with ``exec``, because nbclient would add a kernel and 15 packages.
"""

import doctest
import itertools
import json

import numpy as np
import pytest

import everypoint
from everypoint import api, geometry, results
from everypoint.applications.report import charts
from everypoint.base.artifacts import flows, stored_tracks
from everypoint.base.host import progress
from everypoint.config.presets import load_preset
from everypoint.correspondences.flow import pairs
from everypoint.data.assets import fetch
from everypoint.data.scenes import presets, truth
from everypoint.data.scenes.render import render
from everypoint.data.video import paths
from everypoint.data.video.sources import names
from everypoint.data.video.writing.encode import write_mp4
from everypoint.evaluate import sampling as queries
from everypoint.pipeline.clip import clip
from tests.shared import ROOT
from tests.unit.applications.segmentation.made import ByColour
from tests.unit.supervision.long_tracks.made import small

MODULES = (api, clip, results, stored_tracks, geometry, progress, flows, pairs, queries, charts, presets, truth)
MODULES += (names, paths)

NOTEBOOK = json.loads((ROOT / "docs" / "tour.ipynb").read_text())
CHEAP = {
    "features": None,
    "flow": {"quality": "ultrafast", "gaps": [1, 2]},
}


@pytest.mark.parametrize("module", MODULES, ids=lambda module: module.__name__)
@pytest.mark.usefixtures("barely_enlarged")
def test_examples_of_docstrings(module, tmp_path, monkeypatch):
    """They run in a folder with a ``tracks.npz`` of 3 points, and for the interface 8 frames in ``clip.mp4``.

    Every preset is ``quick`` with the options ``CHEAP``, which need no weights.
    """
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(
        "everypoint.config.variants.load_preset", lambda name, *_: load_preset("quick", {"quick": CHEAP})
    )
    if module in (api, clip, results, stored_tracks):
        write_mp4("clip.mp4", render(presets.preset("two_planes", (48, 64), 8), samples=1), 25.0)
    stored_tracks.save_tracks(
        "tracks.npz",
        stored_tracks.Tracks(
            xy=np.full((8, 3, 2), 20.5),
            visible=np.ones((8, 3), bool),
            confidence=np.ones((8, 3)),
            queries=np.full((3, 3), [0, 20.5, 20.5]),
            query_ids=np.array(["a", "b", "c"]),
            frame_size=(48, 64),
            fps=25.0,
        ),
    )
    failed, tried = doctest.testmod(module, extraglobs={"everypoint": everypoint})
    assert tried > 0
    assert failed == 0


def test_the_notebook_shows_its_pictures():
    """GitHub runs no cells: people see what was stored when somebody ran the notebook and saved it."""
    plots = [cell for cell in NOTEBOOK["cells"] if "plt.show()" in "".join(cell["source"])]
    assert plots
    for cell in plots:
        assert any("image/png" in output.get("data", {}) for output in cell["outputs"]), f"{cell['id']} has no picture"


@pytest.mark.slow
def test_the_cells_of_the_notebook_run(tmp_path, monkeypatch):
    """On a stand-in for the sample clip; the last cell writes three files."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("MPLBACKEND", "Agg")
    fastest = load_preset("chain", {"chain": {"flow": {"quality": "ultrafast"}}})
    monkeypatch.setattr(
        "everypoint.config.variants.load_preset",
        lambda name, *rest: fastest if name == "quick" else load_preset(name, *rest),
    )
    picture = np.full((272, 640, 3), 128, np.uint8)
    picture[40:200, 80:200] = 250, 20, 20
    monkeypatch.setattr("everypoint.applications.segmentation.sam2.Sam2", ByColour)
    write_mp4("bikes.mp4", itertools.repeat(picture, 187 + 32), 25.0, crf=40)
    monkeypatch.setattr(fetch, "fetch", lambda name: f"{name}.mp4")
    few = {"options": small("motion-model", 2, long_tracks={"per_frame": 10}), "max_side": 64}
    monkeypatch.setattr(everypoint, "fit", lambda *given, fit=everypoint.fit, **named: fit(*given, **named | few))
    names = {}
    for cell in NOTEBOOK["cells"]:
        if cell["cell_type"] == "code":
            exec("".join(cell["source"]), names)
    assert names["tracks"].xy.shape == (32, 2, 2)
    assert names["objects"][20][100, 100] == 1
    assert names["painted"][0][100, 580, 3] == 255
    assert names["points"].depth.shape == names["points"].visible.shape
    assert {path.name for path in tmp_path.glob("[!.]*")} == {"bikes.mp4", "overlay.mp4", "tracks.npz", "tracks.csv"}
