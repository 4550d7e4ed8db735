"""Variants and seeds through the whole workflow, and the ready experiments on a tiny scene."""

import csv
import pickle
from collections import Counter

import numpy as np
import pytest
import torch
from starlette.testclient import TestClient

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.fit_log import load_rows
from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.config.effects import changed_options
from everypoint.config.load import deep_merge, parse_config, read_yaml
from everypoint.config.presets import load_preset
from everypoint.config.variants import idle_options, runs_of
from everypoint.errors import ConfigError
from everypoint.interfaces.viewer.server import make_server
from everypoint.interfaces.viewer.videos import find_videos
from everypoint.motion.files import load_model
from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.interfaces.viewer.made import open_here
from tests.unit.supervision.long_tracks.made import small
from tests.workflow.conftest import NO_PICTURES, ROOT, SIZE, add_scene, frames_of, sha256, truth_of

READY = {path.stem: read_yaml(path) for path in sorted((ROOT / "experiments").glob("*.yaml"))}
DIS = {"kind": "dis", "quality": "ultrafast"}
TINY = {
    "flow": DIS,
    "features": None,
    "matches": {"per_pair": 32},
    "long_tracks": {"per_frame": 50},
    "model": {
        "blocks": 3,
        "plane_resolutions": [4, 12],
        "plane_channels": 8,
        "time_channels": 4,
        "nvp": {"blocks": 3, "hidden": 24, "code_features": 8},
        "field": {"hidden": 8},
        "sampler": {"pairs": 2, "points": 16, "long_points": 8},
    },
    "optimize": {"steps": 12, "tensorboard": False},
}
VARIANTS = {
    "base": {"preset": "motion-model", **small("motion-model", 10, windows={"frames": 8}, refine=False)},
    "more_0.1": {"start_from": "base", "optimize": {"steps": 1, "learning_rate": 1e-9}},
}


def table_of(folder):
    return list(csv.DictReader((folder.results / "report/table.csv").read_text("utf-8").splitlines()))


@pytest.mark.parametrize("name", READY)
def test_every_change_of_a_ready_experiment_has_an_effect(name, monkeypatch):
    monkeypatch.setattr("everypoint.config.effects._warn_once", pytest.fail)
    config = parse_config(READY[name])
    assert list(idle_options(config, runs_of(config))) == []


def test_the_ladder_leads_to_omnimotion_raft():
    rung = runs_of(parse_config(READY["omnimotion-ladder"]))["stable"].preset
    of_scale = {"optimize.steps", "optimize.per_frames"}
    of_long_videos = {"flow.gaps", "flow.refine", "features.model", "flow.precision"}
    of_speed = {"flow.iterations", "flow.converged_px", "features.short_side"}
    without_effect = {"matches.chain"}
    changed = changed_options(load_preset("omnimotion-raft"), rung).keys()
    assert changed == of_scale | of_long_videos | of_speed | without_effect


@pytest.fixture(scope="module")
def benchmark(workspace):
    """One folder for all ready experiments, with a data set of one scene, a depth prior and synthetic weights."""
    folder = workspace()
    points, occluded = truth_of("two_planes", 4)
    scene = {"video": frames_of("two_planes", 4), "points": points, "occluded": occluded}
    (folder.folder / "tapvid_davis.pkl").write_bytes(pickle.dumps({"scene": scene}))
    for t in range(4):
        atomic.save_npy(folder.folder / f"depth/{t}.npy", np.linspace(np.ones(SIZE[1]), 2, SIZE[0], dtype=np.float32))
    loose = {"similarity": -1, "lookalike": 1, "local_range": [-1000, 1000], "support_cells": 100, "gap": 2}
    mutual = loose | {"features": {"kind": "resnet", "weights": random_resnet(folder.folder)[1]}}
    folder.cadex = {"depth": {"kind": "file", "folder": "depth"}, "sparse": {"mutual": mutual}}
    return folder


@pytest.mark.slow
@pytest.mark.parametrize("name", READY)
def test_a_ready_experiment_runs(name, benchmark):
    variants = list(READY[name].get("variants") or READY[name]["methods"])
    if name == "omnimotion-ladder":  # the other rungs have the same stages
        variants = ["paper", "surface-losses"]
    own = {"full": {"optimize": {"steps": 6}, "model": {"losses": {"ramp_steps": 6}}, "features": None}}
    own |= {"raft-chained": {"flow": DIS}}
    on_tracks = {key: TINY[key] for key in ("flow", "features", "long_tracks", "optimize")}
    own |= {"omnimotion-long-tracks": on_tracks, "cadex-long-tracks": on_tracks | {"depth": benchmark.cadex["depth"]}}
    own |= {"paper": {"flow": DIS}, "surface-losses": {"long_tracks": TINY["long_tracks"]}}
    overrides = {"all": TINY, "cadex": benchmark.cadex} | {key: own[key] for key in own.keys() & variants}
    keys = {"dataset": "tapvid_davis.pkl", "videos": None, "results": "results", "frames": {"resize": list(SIZE)}}
    papers = [of | {"videos": 1, "size": list(SIZE)} for of in READY[name].get("table", {}).get("published", ())]
    keys |= {"methods": variants, "seeds": None, "overrides": overrides, "table": {"published": papers}}
    benchmark.configure(**READY[name] | keys | ({} if name in ("omnimotion", "cadex") else NO_PICTURES))
    benchmark.finished()
    rows = [row for row in table_of(benchmark) if row["mode"] == "strided"]
    papers = [paper for paper in papers if paper["dataset"] == "tapvid-davis"]
    assert [row["method"] for row in rows] == variants + [row for paper in papers for row in sorted(paper["rows"])]
    if name in ("omnimotion", "cadex"):
        assert "full differs from the published recipe of" in rows[0]["note"]
        assert "optimize.steps is 6 instead of 2" in rows[0]["note"]
    assert len({row["temporal_coherence_mean"] for row in rows[: len(variants)]}) == len(variants)


@pytest.mark.slow
def test_the_variants_of_the_thesis_share_the_long_tracks_of_each_seed(workspace):
    folder = workspace(**READY["thesis"], methods=list(READY["thesis"]["variants"]), overrides={})
    for name in "ab":
        add_scene(folder.videos, name)
    jobs = Counter(folder.finished("-n").rules)
    assert jobs == {
        "frames": 2,
        "queries": 2,
        "long_tracks": 6,
        "optimize": 36,
        "surfaces": 12,
        "tracks": 36,
        "evaluate": 36,
        "report": 1,
    }


@pytest.fixture(scope="module")
def workflow(workspace):
    folder = workspace(variants=VARIANTS, methods=["base"], overrides={}, exports=["nuke"], **NO_PICTURES)
    add_scene(folder.videos, "short")
    add_scene(folder.videos, "long", frames=10)  # in two temporal windows
    folder.finished()
    folder.models = {path: sha256(path) for path in folder.results.rglob("model.pt")}
    folder.configure(**folder.config | {"methods": list(VARIANTS)})
    folder.second = folder.finished()
    folder.keys = folder.config
    return folder


def weights_of(model):
    return torch.cat([values.flatten() for values in model.bijection.parameters()])


@pytest.mark.slow
def test_a_new_variant_runs_alone_and_starts_from_a_model_that_stays(workflow):
    assert [job for job in workflow.second.jobs if "more_0.1" not in job] == ["report"]
    assert {path: sha256(path) for path in workflow.models} == workflow.models
    for video, part in (("short", lambda model: model), ("long", lambda model: model.window(1))):
        base, more = (part(load_model(workflow.results / video / "optimize" / name / "model.pt")) for name in VARIANTS)
        assert weights_of(base).abs().max() > 1e-4
        assert torch.allclose(weights_of(more), weights_of(base), atol=1e-7)  # its one step is that small
    assert all(float(row["total_seconds"]) > float(row["training_seconds"]) > 0 for row in table_of(workflow))


@pytest.mark.slow
def test_a_video_s_own_seed_leaves_the_others_alone(workflow):
    workflow.configure(**workflow.keys, per_video={"short": {"seed": 5}})
    jobs = workflow.finished("-n").jobs
    assert {"optimize short base", "optimize short more_0.1"} < set(jobs)
    assert [job for job in jobs if "short" not in job] == ["report"]


@pytest.mark.slow
def test_a_new_seed_runs_alone_and_gives_another_model(workflow):
    workflow.configure(**deep_merge(workflow.keys, {"seeds": [0, 1], "methods": ["base"]}))
    assert [job for job in workflow.finished().jobs if "-seed1" not in job] == ["report"]
    [row] = table_of(workflow)
    assert (row["seeds"], row["videos"]) == ("2", "2")
    assert float(row["temporal_coherence_std"]) > 0


@pytest.mark.slow
@pytest.mark.parametrize("name", ["base-seed1", "more_0.1"])
def test_the_viewer_python_and_exports_know_every_run(workflow, name):
    video = workflow.results / "short"
    stored = load_tracks(workflow.tracks("short", name))
    assert any((video / "export" / name / "nuke").iterdir())
    model = video / "optimize" / name / "model.pt"
    assert np.array_equal(everypoint.track(video, stored.queries, checkpoint=model).xy, stored.xy)
    server = make_server(find_videos(workflow.results), "t", open_video=open_here)
    client = TestClient(server, "http://localhost/t/videos/1/")
    assert client.get(f"results/{name}").json()["ids"] == list(stored.query_ids)
    t, x, y = stored.queries[0].tolist()
    points = [{"id": "a", "places": [{"t": int(t), "x": x, "y": y, "visible": True}], "model": name}]
    table = client.post("export", json={"kind": "csv", "preset": None, "points": points}).text
    assert [float(row["x"]) for row in csv.DictReader(table.splitlines())] == pytest.approx(
        stored.xy[:, 0, 0], abs=0.01
    )


@pytest.mark.slow
def test_fit_takes_the_variants_of_a_run(workflow):
    video = workflow.results / "short"
    stored = load_model(video / "optimize/base/model.pt")
    assert torch.equal(weights_of(everypoint.fit(video, preset="base").network), weights_of(stored))
    with pytest.raises(ConfigError, match="cannot train the model of base further"):
        everypoint.fit(video, preset="more_0.1")


@pytest.mark.slow
def test_scores_during_training_end_at_the_evaluation_and_fit_nothing_again(workspace):
    def scored(video):
        rows = load_rows(folder.results / video / "optimize/base/train.jsonl")
        return [row for row in rows if "average_jaccard" in row]

    watched = deep_merge(VARIANTS["base"], {"optimize": {"score_every": 4, "log_every": 2}})
    folder = workspace(variants={"base": watched}, methods=["base"], overrides={}, **NO_PICTURES)
    add_scene(folder.videos, "short")
    add_scene(folder.videos, "long", frames=10)  # in two temporal windows
    folder.finished()
    assert [row["step"] for row in scored("short")] == [4, 8, 10]
    assert len({row["window"] for row in scored("long")}) == 2
    final = atomic.read_json(folder.results / "short/evaluate/base/metrics.json")["modes"]["strided"]
    assert scored("short")[-1]["average_pts_within_thresh"] == pytest.approx(
        final["average_pts_within_thresh"], abs=0.01
    )
    page = (folder.results / "report.html").read_text("utf-8")
    assert "AJ of the model during training" in page
    assert page.count('alt="Pseudo-depth at step') == 3

    folder.configure(**deep_merge(folder.config, {"variants": {"base": {"optimize": {"score_every": 2}}}}))
    assert not {"optimize", "window"} & set(folder.finished("-n").rules)
