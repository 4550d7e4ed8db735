"""Every method on a GPU that is none: a tensor left on the CPU raises, and results are those of the CPU.

See :mod:`tests.fakes.cuda`. Devices are chosen as in a job. A new method needs a line in :data:`METHODS`.
"""

import copy
import logging
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from torch._subclasses import FakeTensorMode
from torch.utils._pytree import tree_leaves

import everypoint
from everypoint.base.artifacts.flows import decode_flow
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.base import Options, methods_of
from everypoint.config.depth import DepthAnything, DepthMethod, ZoeDepth
from everypoint.config.features import FeatureMethod, RaftEncoder, ResNet, Vit
from everypoint.config.flow import FlowMethod, Raft
from everypoint.config.matches import (
    AllTrackerMatches,
    CotrackerMatches,
    MatchOptions,
    MatchSource,
    Mutual,
    PluginMatches,
    QuickMatches,
    TrackFiles,
    XFeat,
)
from everypoint.config.presets import load_preset, preset_names
from everypoint.correspondences.filter.checked import Rejections, UncheckedTracks, check_flows, check_tracks
from everypoint.correspondences.filter.video import MatchVideo, feature_maps
from everypoint.errors import ResourceError
from everypoint.motion.files import save_model
from everypoint.motion.training.pictures import Pictures
from everypoint.pipeline.jobs.device import prepare
from everypoint.pips_training.train_data import Samples, batches
from everypoint.pips_training.trainer import PipsTrainer
from everypoint.supervision.sources.base import SparseVideo
from everypoint.trackers.base import TrackInputs
from everypoint.trackers.clip import ClipTracker
from tests.fakes import cotracker_weights, install_cotracker
from tests.fakes.cuda import fake_cuda
from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.correspondences.features.test_vit import authors_file
from tests.unit.correspondences.flow.scenes import shifted_texture
from tests.unit.correspondences.flow.weights import formula_weights
from tests.unit.gpu_waits import limited_waits
from tests.unit.motion import checkpoints
from tests.unit.motion.training.made import SIZE
from tests.unit.motion.training.test_no_sync import trainer_of
from tests.unit.supervision.depth import test_networks as depth_networks
from tests.unit.supervision.depth.videos import depth_of, frames_and_meta
from tests.unit.supervision.long_tracks.made import images
from tests.unit.supervision.sources.xfeat_made import formula_file
from tests.unit.trackers.trained.alltracker_weights import alltracker_weights
from tests.unit.trackers.trained.pips.made import Sliding, options
from tests.unit.trackers.trained.pips.weights import formula_network, pips_weights
from tests.unit.trackers.worlds import constant_store

FRAMES = shifted_texture(6, SIZE, (1, 0))
QUERIES = np.array([[0, 10.0, 8.0], [0, 20.5, 12.25], [2, 33.0, 20.0]], np.float32)
small = depth_networks.small  # depth networks with a few channels


Work = Callable[[Any], Any]  # from a device to arrays


def on_both(work: Work) -> tuple[Any, Any]:
    """What ``work`` returns on the CPU and on the fake GPU, each chosen as a job chooses it."""
    expected = work(prepare("cpu"))
    with fake_cuda():
        place = prepare("auto")
        assert place.type == "cuda"
        return expected, work(place)


# ------------------------------------------------------------------------------------- what the fake device notices


MIXED = {
    "sum": lambda a, b: a + b,
    "number": lambda a, b: a + b[0],
    "product": lambda a, b: a @ b,
    "joined": lambda a, b: torch.cat([a, b]),
    "assigned": lambda a, b: a.__setitem__(slice(None), b),
    "copied": lambda a, b: a.copy_(b),
    "where": lambda a, b: torch.where(a > 0, b, a),
    "in place": lambda a, b: a.add_(b),
    "moved": lambda a, b: a + b.to(a.device),
}


def refused(work: Callable, *devices: str) -> bool:
    """Whether torch refuses ``work`` on tensors of these devices."""
    try:
        work(*(torch.ones(1, device=device) for device in devices))
    except RuntimeError as error:
        return "device" in str(error)
    return False


@pytest.mark.parametrize("devices", [("cuda", "cpu"), ("cpu", "cuda"), ("cuda", "cuda")])
def test_the_fake_device_refuses_what_torch_refuses(devices):
    """By torch's own tensors without values; these allow more, where it must be known what real ones do."""
    with FakeTensorMode(allow_non_fake_inputs=True):
        expected = {name: refused(work, *devices) for name, work in MIXED.items()}
    with fake_cuda():
        assert {name: refused(work, *devices) for name, work in MIXED.items()} == expected
        mixed = len(set(devices)) > 1
        assert refused(lambda a, b: torch.stack([a[0], b[0]]), *devices) == mixed
        assert refused(lambda a, b: a.__setitem__(a.long() - 1, b), *devices) == mixed
        assert refused(lambda a, b: a[b.long() - 1], *devices) == (devices == ("cpu", "cuda"))


def test_values_are_read_through_the_cpu():
    with fake_cuda():
        values = torch.ones(3, device="cuda")
        with pytest.raises(TypeError, match="to numpy"):
            values.numpy()
        assert values.cpu().numpy().sum() == 3
        with pytest.raises(RuntimeError, match="same device"):  # tensors without values allow this, real ones do not
            torch.stack([values[0], torch.tensor(1.0)])


# --------------------------------------------------------------------------------------------- networks of stages


def _meta(frames: int, size: tuple[int, int] = SIZE) -> VideoMeta:
    return frames_and_meta(frames, size)[1]


def _flows(method: FlowMethod, device: Any) -> np.ndarray:
    parts = dict(method.open(device).open(FRAMES).group_flows({0: [1, 2], 1: [0]}))
    return np.concatenate([decode_flow(parts[source]) for source in (0, 1)])


def _features(method: FeatureMethod, device: Any) -> np.ndarray:
    return method.open(device).features(FRAMES[:2])


def _depth(method: DepthMethod, device: Any) -> np.ndarray:
    return depth_of(method.open(device), FRAMES[:2], _meta(2))


def _matches(source: MatchSource, device: Any) -> np.ndarray:
    maps = np.random.default_rng(0).normal(size=(len(FRAMES), 8, 12, 16)).astype(np.float16)
    found = source.open(64, device).rows(SparseVideo(FRAMES, _meta(len(FRAMES)), maps), 0)
    assert len(found)
    return np.concatenate([found.xy_i, found.xy_j])


def _raft(folder: Path, *, small: bool) -> str:
    torch.save(formula_weights(small), folder / "raft.pth")
    return str(folder / "raft.pth")


METHODS: dict[type[Options], tuple[Callable, dict[str, Callable[[Path], Options]]]] = {
    Raft: (
        _flows,
        {
            "large": lambda folder: Raft(weights=_raft(folder, small=False), iterations=2, batch=2),
            "small": lambda folder: Raft(weights=_raft(folder, small=True), iterations=2, warm_start=True),
            "sampled": lambda folder: Raft(weights=_raft(folder, small=True), iterations=2, lookup="sampled"),
        },
    ),
    RaftEncoder: (_features, {"": lambda folder: RaftEncoder(weights=_raft(folder, small=True))}),
    ResNet: (_features, {"": lambda folder: ResNet(weights=random_resnet(folder)[1])}),
    Vit: (
        _features,
        {
            model: lambda folder, model=model: Vit(
                model=model, weights=authors_file(folder, model), resize="omnitrackfast"
            )
            for model in ("dino-vits16", "dinov2-vits14-reg")
        },
    ),
    DepthAnything: (_depth, {"": lambda folder: DepthAnything(weights=_depth_weights(folder, "depth-anything"))}),
    ZoeDepth: (_depth, {"": lambda folder: ZoeDepth(weights=_depth_weights(folder, "zoedepth"))}),
    Mutual: (_matches, {"": lambda _: Mutual(gap=1, similarity=0.1, local_range=(-100, 100), support_pixels=100)}),
    XFeat: (_matches, {"": lambda folder: XFeat(weights=str(formula_file(folder)), gap=1, points=64)}),
    AllTrackerMatches: (
        _matches,
        {
            "": lambda folder: AllTrackerMatches(
                weights=str(alltracker_weights(folder / "full.pth", tiny=False)), iterations=1, visibility=0, grid=8
            )
        },
    ),
    CotrackerMatches: (
        _matches,
        {
            model: lambda folder, model=model: CotrackerMatches(
                model=model, weights=str(cotracker_weights(folder / "cotracker.pth", model)), grid=4, query_stride=2
            )
            for model in ("cotracker3-offline", "cotracker2-online")
        },
    ),
}
# They read a file, only name the device to a function, and run on the CPU.
WITHOUT = {TrackFiles, PluginMatches, QuickMatches}


def _depth_weights(folder: Path, kind: str) -> str:
    depth_networks.saved(folder / "depth.safetensors", kind)
    return str(folder / "depth.safetensors")


def test_every_method_is_here():
    known = [method for base in (FlowMethod, FeatureMethod, DepthMethod) for method in methods_of(base).values()]
    known = [method for method in known if method.needs_device] + MatchSource.__subclasses__()
    ours = {method for method in known if method.__module__.startswith("everypoint.")}
    assert ours - WITHOUT == METHODS.keys()


SLOW = {
    (Raft, "large"),
    (Raft, "sampled"),
    (Vit, "dino-vits16"),
    (DepthAnything, ""),
    (AllTrackerMatches, ""),
    (CotrackerMatches, "cotracker2-online"),
}


@pytest.mark.parametrize(
    ("method", "variant"),
    [
        pytest.param(method, variant, marks=pytest.mark.slow if (method, variant) in SLOW else ())
        for method, (_, variants) in METHODS.items()
        for variant in variants
    ],
)
def test_networks(method, variant, tmp_path, monkeypatch, small):
    install_cotracker(monkeypatch)
    work, variants = METHODS[method]
    chosen = variants[variant](tmp_path)
    expected, found = on_both(lambda device: work(chosen, device))
    assert found.shape == expected.shape
    assert np.nanmedian(np.abs(found - expected)) <= 1e-2 * np.nanstd(expected)


# ------------------------------------------------------------------------------------------- models and trackers


MODELS = [name for name in preset_names() if load_preset(name).tracker == "model"]
MODELS.remove("omnimotion-raft")  # it differs from omnimotion-fast in its long tracks


@pytest.mark.slow
def test_the_callers_tf32_does_not_reach_the_map_of_a_model(tmp_path, request):
    request.addfinalizer(lambda: torch.set_float32_matmul_precision("highest"))
    everypoint.fit(FRAMES, "motion-model", "cpu", options={"optimize": {"steps": 2}, "features": None}).save(
        tmp_path / "model.pt"
    )
    torch.set_float32_matmul_precision("high")
    seen = set()

    class Precisions(torch.overrides.TorchFunctionMode):
        def __torch_function__(self, function, types, args=(), kwargs=None):
            if getattr(function, "__name__", "") in ("matmul", "__matmul__", "linear", "mm", "bmm") and args[0].is_cuda:
                seen.add(torch.backends.cuda.matmul.fp32_precision)
            return function(*args, **kwargs or {})

    with fake_cuda():
        model = everypoint.load_model(tmp_path / "model.pt", device="cuda")
        with Precisions():
            model.from_canonical(model.canonical(model.map([[10.0, 8.0]], 0, 5), 5), 0)
    assert seen == {"ieee"}


def _tracked(name: str, changes: dict[str, Any], device: Any, frames: np.ndarray, **inputs: Any) -> np.ndarray:
    preset = load_preset(name, {name: changes})
    clip = ClipTracker(
        TrackInputs(frames, **inputs), _meta(len(frames), frames.shape[1:3]), preset, name, device=device
    )
    with limited_waits(name, len(frames)):
        return clip.track(QUERIES, ["a", "b", "c"]).xy


@pytest.mark.slow
def test_the_filter_before_long_tracks(tmp_path):
    size, random = FRAMES.shape[1:3], np.random.default_rng(0)
    store, features = constant_store(tmp_path, 4, size, (2, 1)), random.normal(size=(4, 3, 4, 2)).astype(np.float16)
    tracks = UncheckedTracks.one_way(np.float32(random.uniform(0, 40, (4, 50, 2))), np.ones((4, 50), bool))

    def work(device: Any) -> np.ndarray:
        flows = check_flows(MatchVideo(store, features, MatchOptions(appearance_gap=1), device), Rejections())
        return np.append(flows, check_tracks(tracks, 1, feature_maps(features, size, device), 0.5, Rejections()))

    np.testing.assert_array_equal(*on_both(work))


@pytest.mark.slow
@pytest.mark.parametrize("name", MODELS)
def test_motion_models(name, tmp_path, caplog):
    """Steps with every loss, with their backward pass; the held-out error; the tracks. Graphs fail here, once."""
    flows = constant_store(tmp_path / "flow", len(FRAMES), SIZE, (1, 0))

    def work(device: Any) -> np.ndarray:
        made = trainer_of(name, device)
        steps = [made.step(step)["loss"] for step in (0, 1, made.options.steps - 1)]
        made.write_depth_maps()
        frames = images() if load_preset(name).long_tracks else FRAMES
        assert Pictures(frames, 0.02).make(made.model)  # for TensorBoard
        save_model(tmp_path / "model.pt", made.model)
        tracks = _tracked(name, {}, device, frames, model=tmp_path / "model.pt", flows=flows)
        return np.array([*(float(loss) for loss in steps), made.held_out_errors()["error"], *tracks.ravel()])

    with caplog.at_level(logging.WARNING):
        expected, found = on_both(work)
    assert np.allclose(found, expected, rtol=1e-2, atol=1e-2)
    warned = [record.name for record in caplog.records if "long_points has no effect" not in record.message]
    assert warned == ["everypoint.motion.training.cuda_graph"]


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(set(preset_names()) - {*MODELS, "omnimotion-raft", "imported"}))
def test_trackers(name, tmp_path, monkeypatch):
    install_cotracker(monkeypatch)
    changes = {
        "alltracker": lambda: {"weights": str(alltracker_weights(tmp_path / "alltracker.pth")), "iterations": 1},
        "cotracker": lambda: {"weights": str(cotracker_weights(tmp_path / "cotracker.pth"))},
        "pips2": lambda: {
            "weights": str(pips_weights(tmp_path / "pips.pth")), "size": [128, 128], "iterations": 1, "returns": 1,
        },
        "chain": dict,
        "draft": dict,
    }.get(name, lambda: {"features": {"weights": random_resnet(tmp_path)[1]}})()  # fmt: skip
    stored = load_preset(name).stored_flows
    flows = {key: constant_store(tmp_path / key, 3, SIZE, (1, 0)) for key in stored}
    expected, found = on_both(lambda device: _tracked(name, changes, device, FRAMES[:3], **flows))
    assert np.allclose(found, expected, atol=0.1)


@pytest.mark.slow
def test_quick_runs_resnet_on_a_gpu_that_it_finds(tmp_path):
    options = {"features": {"weights": random_resnet(tmp_path)[1]}}
    expected = everypoint.track(FRAMES[:3], QUERIES, options=options)
    with fake_cuda() as waits:
        found = everypoint.track(FRAMES[:3], QUERIES, options=options)
    assert waits["synchronize"] >= 3  # one download per frame
    assert np.allclose(found.xy, expected.xy, atol=0.1)


@pytest.mark.slow
def test_the_training_of_pips():
    def work(device: Any) -> np.ndarray:
        samples = Samples(Sliding(count=2), 1, 0, transpose=False)
        chosen = options(batch=1, iterations=1)
        trainer = PipsTrainer(copy.deepcopy(formula_network()).requires_grad_(True), chosen, device)
        stepped = trainer.step(batches(samples, 0, 1, workers=0))
        assert all(value.is_cpu for value in tree_leaves(trainer.state()) if torch.is_tensor(value))  # loads anywhere
        return np.array([stepped.loss, *stepped.estimate.ravel()])

    expected, found = on_both(work)
    assert np.allclose(found, expected, rtol=1e-2, atol=0.1)


@pytest.mark.skipif(torch.cuda.is_available(), reason="there is a GPU")
def test_a_job_that_asks_for_a_gpu_needs_one():
    with pytest.raises(ResourceError, match="no CUDA device"):
        prepare("cuda")


@pytest.mark.slow
@pytest.mark.parametrize("variant", checkpoints.VARIANTS)
def test_imported_checkpoints(variant, tmp_path):
    checkpoints.published(path := tmp_path / "model.pth", variant, len(FRAMES), SIZE)
    expected, found = on_both(lambda device: _tracked("imported", {}, device, FRAMES, model=path))
    assert np.allclose(found, expected, atol=1e-2)
