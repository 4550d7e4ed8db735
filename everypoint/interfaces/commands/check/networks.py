"""The GPU stages besides training, each as a small job whose result can be compared between devices.

Results are dense arrays. A choice, such as of the best matches, could differ in full because of rounding alone.
"""

import functools
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch

from everypoint.api import open_clip
from everypoint.applications.segmentation.sam2 import Sam2
from everypoint.base.artifacts.flows import FlowPartWriter, FlowStore
from everypoint.base.numerics.reproducible import full_precision
from everypoint.config.applications.segmentation import Segmentation
from everypoint.config.depth import DepthAnything, DepthMethod, ZoeDepth
from everypoint.config.features import FeatureMethod, ResNet, Vit
from everypoint.config.flow import Dis, Raft
from everypoint.config.matches import MatchOptions
from everypoint.correspondences.features.dinov2 import Dinov2
from everypoint.correspondences.filter.table import build_matches
from everypoint.correspondences.filter.video import MatchVideo
from everypoint.data.assets.fetch import locate
from everypoint.interfaces.commands.check.scene import TinyScene
from everypoint.supervision.sources import xfeat, xfeat_network

Job = Callable[[], np.ndarray]


class Network(NamedTuple):
    """How to check one stage."""

    rule: str  # of the workflow
    open: Callable[[TinyScene, torch.device], Job]
    weights: str | None = None  # the asset that it loads
    common: bool = False  # whether that is downloaded without being asked for


def _raft(scene: TinyScene, device: torch.device) -> Job:
    backend = Raft(weights="raft-things").open(device)
    return lambda: backend.open(scene.frames[:2]).flows(0, [1])


def _features(method: FeatureMethod, scene: TinyScene, device: torch.device) -> Job:
    return functools.partial(method.open(device).features, scene.frames[:1])


def _dinov2(scene: TinyScene, device: torch.device) -> Job:
    network = Dinov2(locate("dinov2-vits14"), device)
    return full_precision()(lambda: network(np.ascontiguousarray(scene.frames[0, :112, :112])))


def _depth(method: DepthMethod, scene: TinyScene, device: torch.device) -> Job:
    backend = method.open(device)
    return lambda: next(backend.maps(scene.frames[:1], scene.meta, None))


def _match_filter(scene: TinyScene, device: torch.device) -> Job:
    """The number of valid pixels of each pair. Colours serve as features."""
    frames = scene.frames[:4]
    colours = frames[:, ::4, ::4] - 127.5
    features = (colours / np.linalg.norm(colours, axis=-1, keepdims=True)).astype(np.float16)
    session = Dis(quality="fast").open().open(frames)

    def count() -> np.ndarray:
        with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as temporary:
            writer = FlowPartWriter(folder := Path(temporary, "flow"), "dis", scene.meta.size)
            for source in range(len(frames)):
                targets = [target for target in range(len(frames)) if target != source]
                writer.write(source, targets, session.flows(source, targets))
            writer.publish()
            video = MatchVideo(FlowStore([folder]), features, MatchOptions(chain=True), device, frames)
            return build_matches(video, 0)[0].valid_count

    return count


def _xfeat(scene: TinyScene, device: torch.device) -> Job:
    network, image = (
        xfeat_network.load_network(locate("xfeat")).to(device),
        xfeat.network_image(scene.frames[0], device),
    )
    return full_precision()(torch.no_grad()(lambda: network(image)[0].cpu().numpy()))


def _sam2(scene: TinyScene, device: torch.device) -> Job:
    network, click = Sam2(Segmentation(precision="float32"), device), np.array([[0.5, 0.5, 1]])

    def masks() -> np.ndarray:
        answers = network.decode(network.recall(network.encode(scene.frames[0]), []), click)
        return np.stack([answer.logits for answer in answers])

    return masks


def _tracker(preset: str, scene: TinyScene, device: torch.device) -> Job:
    """Track the queries over four frames. Returns displacements, since positions would hide a relative error."""

    def motion() -> np.ndarray:
        clip = open_clip(scene.frames[:4], preset, str(device), reuse=False, on_cut="ignore")
        return clip.track(scene.queries).xy - scene.queries[:, 1:]

    return motion


NETWORKS = {
    "raft": Network("flow", _raft, "raft-things", common=True),
    "resnet": Network("features", functools.partial(_features, ResNet(precision="float32")), "resnet18", common=True),
    "dino": Network(
        "features", functools.partial(_features, Vit(model="dino-vits16", short_side=128)), "dino-vits16", common=True
    ),
    "dinov2": Network("networks", _dinov2, "dinov2-vits14", common=True),
    "matches": Network("matches", _match_filter),
    "xfeat": Network("sparse", _xfeat, "xfeat"),
    "zoedepth": Network("depth", functools.partial(_depth, ZoeDepth()), ZoeDepth().weights),
    "depth-anything": Network("depth", functools.partial(_depth, DepthAnything()), DepthAnything().weights),
    "sam2": Network("objects", _sam2, Segmentation().weights),
    "alltracker": Network("tracks", functools.partial(_tracker, "alltracker"), "alltracker"),
    "cotracker": Network("tracks", functools.partial(_tracker, "cotracker"), "cotracker3-offline"),
    "pips2": Network("tracks", functools.partial(_tracker, "pips2"), "pips2"),
}
