"""Fits a model in this process, by calling the workflow's stages one after another, and opens saved ones."""

from __future__ import annotations

import contextlib
import dataclasses
import logging
import shutil
import tempfile
import weakref
from collections.abc import Callable
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import torch

from everypoint.artifacts.flows import FlowStore
from everypoint.artifacts.folder import fingerprint_of
from everypoint.artifacts.video import VideoMeta, load_meta, write_video
from everypoint.config.base import Method
from everypoint.config.cost import Size
from everypoint.config.long_tracks import LongTrackOptions, too_long
from everypoint.config.presets import load_preset, preset_names
from everypoint.config.trackers import ModelPreset
from everypoint.errors import ArtifactError
from everypoint.features.stored import load_features
from everypoint.flow.stored import frames_hash
from everypoint.jobs.device import torch_device
from everypoint.motion.models.base import VideoModel
from everypoint.motion.models.files import load_model
from everypoint.motion.stages import depth, long_tracks, matches, optimize, sparse
from everypoint.plan import costs, keys
from everypoint.plan.advice import LONG, needs_a_gpu
from everypoint.stages import features, flow
from everypoint.tracking.base import TrackInputs
from everypoint.video.decode import STILL_FPS
from everypoint.video.ffmpeg import processors

logger = logging.getLogger(__name__)


def fit(
    frames: np.ndarray, meta: VideoMeta, preset: ModelPreset, name: str, device: str, folder: Path | None, seed: int
) -> TrackInputs:
    """Fit the model of a preset; returns what its tracker reads. See :func:`everypoint.fit`."""
    if refusal := preset.refusal(len(frames)):
        raise too_long(meta.name, refusal)
    place = torch_device(device)
    seconds = costs.optimize(Size(*frames.shape[:3]), preset).seconds
    if preset.faster and place.type == "cpu" and seconds > LONG:
        logger.warning("%s", needs_a_gpu(name, preset, seconds / 3600))
    work = Path(tempfile.mkdtemp(prefix="everypoint-")) if folder is None else folder
    threads = torch.get_num_threads(), cv2.getNumThreads()  # which stages set for their process
    with contextlib.ExitStack() as cleaning:
        if folder is None:
            cleaning.callback(shutil.rmtree, work, ignore_errors=True)
        try:
            inputs = _Stages(frames, meta, preset, work, device, processors(), seed).run(name)
        except SystemExit:  # the training has saved a checkpoint
            raise KeyboardInterrupt from None
        finally:
            torch.set_num_threads(threads[0])
            cv2.setNumThreads(threads[1])
        inputs = dataclasses.replace(inputs, model=load_model(inputs.model, place))
        if inputs.flows is not None:  # they are read from their files for as long as the model lives
            weakref.finalize(inputs.model, cleaning.pop_all().close)
        return inputs


def preset_of(model: VideoModel) -> tuple[str, ModelPreset]:
    """The name and the options by which a saved model tracks. Only its own long tracks can refine it."""
    known = load_preset(model.preset) if model.preset in preset_names() and model.long_tracks is not None else None
    refine = isinstance(known, ModelPreset) and known.refine
    return model.preset or "model", ModelPreset(model=model.options, long_tracks=LongTrackOptions(), refine=refine)


def video_of(model: VideoModel, path: Path) -> VideoMeta:
    """Describes a saved model's video. For older files the results around them tell, or its size is assumed."""
    with contextlib.suppress(ArtifactError, IndexError):
        meta = model.video or load_meta(path.absolute().parents[2] / "frames")
        if (meta.frames, meta.size) == (model.frames, model.frame_size):
            return meta
    return VideoMeta(path.stem, "", "", STILL_FPS, model.frames, *model.frame_size, *model.frame_size)


class _Stages:
    """The stages of one video and preset, with their results in a folder. Those that are there already are kept.

    Args:
        frames: uint8 [T, H, W, 3].
        meta: describes them.
        preset: what is fitted.
        folder: of the results; other videos and presets may share it.
        device: ``auto``, ``cpu`` or ``cuda``.
        threads: of the processor.
        seed: of all draws.
    """

    def __init__(
        self,
        frames: np.ndarray,
        meta: VideoMeta,
        preset: ModelPreset,
        folder: Path,
        device: str,
        threads: int,
        seed: int,
    ) -> None:
        self._images, self._meta, self._preset, self._seed = frames, meta, preset, seed
        self._folder = folder / keys.key_of("video", frames_hash(frames), dataclasses.asdict(meta), seed)
        self._frames = str(self._folder / "frames" / "frames.npy")
        self._common: dict[str, Any] = {"frames": self._frames, "device": device, "threads": threads}

    def run(self, name: str) -> TrackInputs:
        """Run all stages up to the model of the preset with this name; returns what its tracker reads."""
        preset = self._preset
        if not Path(self._frames).with_name("video.json").exists():
            write_video(Path(self._frames).parent, self._write_frames)
        key, taught = self._long_tracks() if preset.long_tracks else self._matches()
        prior = self._maps(depth, preset.depth_prior)
        given = {"matches": taught, "frames": self._frames, "device": self._common["device"], "seed": self._seed}
        made = fingerprint_of([key, prior and Path(prior).parent.name, keys.optimize_options(preset), name])[:12]
        model = self._made(optimize.run, f"optimize/{made}/model.pt", preset, given, depth=prior, preset=name)
        inputs = TrackInputs(self._images, model=Path(model))
        if preset.long_tracks or not preset.refine:
            return inputs
        flows: dict[str, Any] = {
            of: FlowStore([Path(self._flow(method))]) for of, method in preset.stored_flows.items()
        }
        maps = self._maps(features, preset.feature_maps)
        found = {"flows": flows["flow"], "rival": flows.get("rival"), "features": load_features(maps) if maps else None}
        return dataclasses.replace(inputs, **found)

    def _write_frames(self, keep: Callable[[np.ndarray], None]) -> VideoMeta:
        for frame in self._images:
            keep(frame)
        return self._meta

    def _made(self, run: Callable[..., None], path: str, options: Any, given: dict[str, Any], **more: Any) -> str:
        """The path of a result, which a stage makes unless it is there."""
        output = self._folder / path
        if not output.exists():
            output.parent.mkdir(parents=True, exist_ok=True)
            plain = options if isinstance(options, dict) else options.model_dump(mode="json")
            run(options=plain, output=str(output), **given, **more)
        return str(output)

    def _maps(self, stage: Any, method: Method | None) -> str | None:
        """Features or depth."""
        if method is None:
            return None
        kind, more = stage.__name__.rpartition(".")[2], {}
        if folder := getattr(method, "folder", None):
            more["folder"] = self._named(folder)
        place = self._folder / kind / keys.method_key(method)
        if not (place / f"{kind}.json").exists():  # written last
            (place / f"{kind}.npy").unlink(missing_ok=True)
        return self._made(stage.run, str(place / f"{kind}.npy"), method, self._common, **more)

    def _flow(self, method: Method) -> str:
        return self._made(flow.run, f"flow/{keys.method_key(method)}/1of1", method, self._common, shard="1of1")

    def _named(self, template: str | None) -> Path | None:
        """A user's file, in whose name ``{video}`` stands for the video's."""
        return Path(template.replace("{video}", self._meta.name)).expanduser() if template else None

    def _long_tracks(self) -> tuple[str, str]:
        preset, key = self._preset, keys.long_tracks_key(self._preset)
        given = self._common | {"seed": self._seed, "features": self._maps(features, preset.feature_maps)}
        given["flow"] = [self._flow(method) for method in preset.stored_flows.values()]
        given["file"] = self._named(preset.sparse.tracks.file if preset.sparse.tracks else None)
        return key, self._made(long_tracks.run, f"long_tracks/{key}/long_tracks.npz", preset, given)

    def _matches(self) -> tuple[str, str]:
        preset, key = self._preset, keys.matches_key(self._preset)
        given = self._common | {"seed": self._seed, "depth": self._maps(depth, preset.masking_depth)}
        tables = []
        for name, source in preset.match_sources.items():
            place = self._folder / "sparse" / keys.source_key(preset, name)
            own = {"features": self._maps(features, getattr(source, "features", None))}
            own |= {"statistics": str(place / "sparse.json")} | ({} if name == "mutual" else {"depth": None})
            options, file = keys.source_options(preset, name), self._named(getattr(source, "file", None))
            tables.append(self._made(sparse.run, str(place / "matches.npz"), options, given | own, file=file))
        given |= {"meta": self._frames, "features": self._maps(features, preset.feature_maps), "sparse": tables}
        given |= {"flow": [self._flow(preset.flow)] if preset.flow else []}
        given |= {"statistics": str(self._folder / "matches" / key / "filter.json")}
        return key, self._made(matches.run, f"matches/{key}/matches.npz", keys.matches_options(preset), given)
