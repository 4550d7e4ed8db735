"""Every source of correspondences, chosen by configuration alone, through the real workflow.

Weights that cannot be had are random or made by formula, under the names and shapes of the real ones.
"""

import contextlib
import io
import json

import numpy as np
import pytest
import yaml

from everypoint.__main__ import main
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.flows import FlowStore
from everypoint.base.artifacts.matches import CYCLE, LONG_RANGE, load_matches
from everypoint.base.artifacts.stored_tracks import load_tracks
from tests.fakes import cotracker_weights
from tests.unit.correspondences.filter import omnimotion_folder
from tests.unit.trackers.trained.alltracker_weights import alltracker_weights
from tests.workflow.conftest import ROOT, SIZE, add_scene, truth_of

pytestmark = pytest.mark.slow  # test_on_cuda.py runs each of these methods as a library call
FRAMES = 6
FAKES = {"PYTHONPATH": f"{ROOT / 'tests' / 'fakes'}:{ROOT}"}
QUICK = {"steps": 5, "log_every": 5, "tensorboard": False}
SMALL = {"blocks": 2, "plane_resolutions": [4, 12], "plane_channels": 8, "sampler": {"pairs": 4, "points": 64}}
PLAIN = {
    "flow": {"kind": "dis", "quality": "ultrafast", "gaps": [1, 2, 4]},
    "features": None,
    "depth": None,
    "matches": {"per_pair": 32, "chain": False},
}
DINOV2 = {"kind": "vit", "model": "dinov2-vits14", "short_side": 56}


@pytest.fixture(scope="module")
def weights(tmp_path_factory):
    """Files of random weights: RAFT small, DINOv2, XFeat, AllTracker, and what CoTracker's fake reads."""
    import timm
    import torch

    from tests.unit.correspondences.flow.weights import formula_weights
    from tests.unit.supervision.sources.xfeat_made import formula_weights as formula_weights_of_xfeat

    folder = tmp_path_factory.mktemp("weights")
    torch.manual_seed(0)
    made = {
        "raft.pth": formula_weights(small=True),
        "dinov2.pth": timm.create_model(
            "vit_small_patch14_dinov2.lvd142m", pretrained=False, num_classes=0
        ).state_dict(),
        "xfeat.pt": formula_weights_of_xfeat(),
    }
    for name, state in made.items():
        with atomic.atomic_path(folder / name) as path:
            torch.save(state, path)
    cotracker_weights(folder / "cotracker.pth", "cotracker3-offline")
    alltracker_weights(folder / "alltracker.pth")
    return folder


def tracks_are_whole(folder, video: str, method: str) -> None:
    tracks = load_tracks(folder.tracks(video, method))
    rows = tracks.queries[:, 0].astype(int)
    assert np.isfinite(tracks.xy).all()
    assert np.array_equal(tracks.xy[rows, np.arange(len(rows))], tracks.queries[:, 1:])


def filter_of(folder, video: str) -> dict:
    (path,) = (folder.results / video / "matches").glob("*/filter.json")
    return json.loads(path.read_text())


def table_of(folder, video: str):
    (path,) = (folder.results / video / "matches").glob("*/matches.npz")
    return load_matches(path)


# ------------------------------------------------------------------------------- all that is computed, in one run


@pytest.fixture(scope="module")
def everything(workspace, weights):
    """Four presets, each with other sources; one video with depth maps and tracks of another program beside it."""
    folder = workspace(
        methods=["quick", "cadex-nomatch", "cotracker", "alltracker"],
        overrides={
            "alltracker": {"weights": str(weights / "alltracker.pth"), "iterations": 1},
            "cotracker": {"weights": str(weights / "cotracker.pth")},
            "quick": {
                "flow": {
                    "kind": "raft",
                    "weights": str(weights / "raft.pth"),
                    "iterations": 2,
                    "warm_start": True,
                    "precision": "bfloat16",
                    "lookup": "sampled",
                    "batch": 2,
                    "gaps": [1, 2],
                },
                "features": None,
            },
            "cadex-nomatch": {
                **PLAIN,
                "features": DINOV2 | {"weights": str(weights / "dinov2.pth")},
                "matches": {"per_pair": 128, "chain": True, "appearance_threshold": -1, "chain_appearance": -1},
                "depth": {"kind": "file", "folder": "depths/{video}"},
                "sparse": {
                    "cotracker": {"weights": str(weights / "cotracker.pth"), "grid": 6, "query_stride": 3},
                    "alltracker": {
                        "weights": str(weights / "alltracker.pth"),
                        "iterations": 1,
                        "visibility": 0,
                        "query_stride": 4,
                        "memory_gib": 0.5,
                    },
                    "tracks": {},
                    "mutual": {
                        "gap": 2,
                        "similarity": -1,
                        "lookalike": 1,
                        "local_range": [-1000, 1000],
                        "support_cells": 100,
                        "support_pixels": 1000,
                        "features": {
                            "kind": "vit",
                            "model": "dinov2-vits14",
                            "resize": "omnitrackfast",
                            "weights": str(weights / "dinov2.pth"),
                        },
                    },
                    "xfeat": {"weights": str(weights / "xfeat.pt"), "gap": 2, "similarity": 0.2},
                },
                "model": SMALL,
                "optimize": QUICK,
            },
        },
    )  # fmt: skip
    add_scene(folder.videos, "scene", frames=FRAMES)
    depth = np.full((16, 24), 3.0, np.float32)
    depth[4, 5] = 0.2  # far off in the cloud: masked
    for t in range(FRAMES):
        atomic.save_npy(folder.folder / "depths" / "scene" / f"{t:03d}.npy", depth)
    points, occluded = truth_of("two_planes", FRAMES)
    atomic.save_npz(
        folder.videos / "scene.tracks.npz",
        tracks=(points * np.array(SIZE[::-1]) - 0.5).transpose(1, 0, 2)[None].astype(np.float32),
        visibility=~occluded.T[None],
    )
    folder.first = folder.finished(environment=FAKES)
    return folder


@pytest.mark.parametrize("method", ["quick", "cadex-nomatch", "cotracker", "alltracker"])
def test_all_of_them_give_tracks(everything, method):
    tracks_are_whole(everything, "scene", method)


def test_each_source_adds_its_rows_to_the_table(everything):
    sources = filter_of(everything, "scene")["sources"]
    assert {name.split("-")[0] for name in sources} == {"flow", "mutual", "xfeat", "cotracker", "alltracker", "tracks"}
    assert all(rows > 0 for rows in sources.values()), sources
    table = table_of(everything, "scene")
    assert len(table) == sum(sources.values())
    long = sum(rows for name, rows in sources.items() if name.startswith(("mutual", "xfeat")))
    assert ((table.flags & LONG_RANGE) > 0).sum() == long


def test_stored_flows_span_their_gaps(everything):
    pairs = {}
    for folder in (everything.results / "scene" / "flow").glob("raft-*"):
        store = FlowStore([folder / "1of1"])
        gaps = frozenset(abs(i - j) for i in store.sources() for j in store.targets(i))
        pairs[gaps] = folder.name
    assert set(pairs) == {frozenset({1, 2})}
    report = (everything.results / "report.html").read_text()
    assert all(f"{name}.pth" in report for name in ("raft", "dinov2"))


def test_the_filter_chained_and_used_the_depth_mask(everything):
    kept = filter_of(everything, "scene")
    assert 0.9 < kept["depth_kept"] < 1
    assert any(gap["chained"] > 0 for gap in kept["by_gap"].values())


def test_rows_of_given_tracks_are_where_the_tracks_are(everything):
    (path,) = (everything.results / "scene" / "sparse").glob("tracks-*/matches.npz")
    table = load_matches(path)
    points, _ = truth_of("two_planes", FRAMES)
    truth = points * np.array(SIZE[::-1]) - 0.5  # [N, T, 2], index coordinates
    pairs = table.pairs[table.rows_pair]
    for ends, frames in ((table.xy_i, pairs[:, 0]), (table.xy_j, pairs[:, 1])):
        distance = np.linalg.norm(truth[:, frames].transpose(1, 0, 2) - ends[:, None], axis=-1).min(1)
        assert distance.max() < 0.05


def test_adding_a_source_computes_that_source_only(everything):
    config = json.loads(json.dumps(everything.config))
    config["overrides"]["cadex-nomatch"]["sparse"]["xfeat"]["points"] = 77
    everything.configure(**config)
    jobs = everything.run("-n", environment=FAKES).rules
    assert jobs == ["evaluate", "matches", "optimize", "report", "sparse", "tracks"]


# ------------------------------------------------------------------------------------------- what users have


@pytest.fixture(scope="module")
def converted(workspace):
    """A folder that OmniTrackFast's preprocessing has left, through the command and the lines that it prints."""
    folder = workspace(methods=["chain"])
    made = omnimotion_folder.sequence()
    names = omnimotion_folder.names_of("{:05d}.png")
    seq = omnimotion_folder.write(folder.folder / "old" / "dog", made, names)
    for name in names:
        depth = np.full(omnimotion_folder.SIZE, 2.0, np.float32)
        atomic.save_npz(seq / "raw_depth" / "depth" / f"{name.removesuffix('.png')}.npz", depth=depth)
    printed = io.StringIO()
    with contextlib.redirect_stdout(printed):
        assert main(["convert-omnimotion", str(seq), str(folder.videos)]) == 0
    config = yaml.safe_load(printed.getvalue())
    config["overrides"]["cadex"] |= {"model": SMALL, "optimize": QUICK}
    folder.configure(**folder.config | config)
    folder.finished()
    return folder


def test_a_converted_folder_gives_tracks_from_its_own_matches(converted):
    tracks_are_whole(converted, "dog", "cadex")
    assert not (converted.results / "dog" / "flow").exists()
    written, used = load_matches(converted.videos / "dog.tracks.npz"), table_of(converted, "dog")
    for name in ("pairs", "offsets", "fixed_i", "fixed_j", "flags"):
        assert np.array_equal(getattr(used, name), getattr(written, name)), name


# ------------------------------------------------------------------------------ CoTracker instead of flows


def test_cotracker_alone_feeds_the_optimiser_once_its_package_is_installed(workspace, weights):
    folder = workspace(
        methods=["cadex-nomatch"],
        overrides={
            "cadex-nomatch": {
                "flow": None,
                "sparse": {"cotracker": {"weights": str(weights / "cotracker.pth"), "grid": 8, "query_stride": 2}},
                "depth": {"kind": "constant"},
                "model": SMALL,
                "optimize": QUICK,
            }
        },
    )
    add_scene(folder.videos, "scene", frames=FRAMES)
    run = folder.run()
    assert run.code != 0
    assert "cotracker" in run.output
    assert "CC-BY-NC" in run.output
    assert "git+https" in run.output
    assert "Traceback" not in run.output

    run = folder.finished(environment=FAKES)
    assert run.rules == ["evaluate", "matches", "optimize", "report", "sparse", "tracks"]
    tracks_are_whole(folder, "scene", "cadex-nomatch")
    assert (table_of(folder, "scene").flags == CYCLE).all()


# -------------------------------------------------------------------------------------- what is not there


def test_each_missing_thing_is_one_sentence_and_stops_no_other_video(workspace):
    folder = workspace(
        methods=["chain", "cadex-nomatch"],
        overrides={
            "all": PLAIN,
            "cadex-nomatch": {"sparse": {"tracks": {}}, "model": SMALL, "optimize": QUICK},
        },
    )
    add_scene(folder.videos, "scene", frames=3)
    run = folder.run()
    assert run.code != 0
    assert "scene.tracks.npz" in run.output
    assert "Traceback" not in run.output
    assert folder.tracks("scene", "chain").exists()


# -------------------------------------------------------------------- a network of full size, random weights


def test_a_depth_network_masks_the_matches(workspace, tmp_path):
    from tests.unit.supervision.depth.test_networks import saved

    name = "depth-anything"
    saved(tmp_path / "depth.safetensors", name)
    folder = workspace(
        methods=["cadex-nomatch"],
        overrides={
            "cadex-nomatch": {
                **PLAIN,
                "depth": {"kind": name, "weights": str(tmp_path / "depth.safetensors")},
                "model": SMALL,
                "optimize": QUICK,
            }
        },
    )
    add_scene(folder.videos, "scene", frames=2)
    folder.finished()
    tracks_are_whole(folder, "scene", "cadex-nomatch")
    assert 0.3 < filter_of(folder, "scene")["depth_kept"] < 1
    (path,) = (folder.results / "scene" / "depth").glob("*/depth.json")
    assert json.loads(path.read_text())["made_by"]["kind"] == name
