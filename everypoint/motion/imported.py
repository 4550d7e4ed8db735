"""Reads a published checkpoint, writes it as an imported model, and tracks with it (the tracker ``imported``).

An imported model (format 1) has the same keys without the optimiser's, and under ``everypoint`` its format and options.
"""

import logging
import zipfile
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import torch

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.external.torch_files import load_torch
from everypoint.base.numerics.reproducible import full_precision
from everypoint.base.track_arrays import Follow, TrackArrays
from everypoint.config.load import checked
from everypoint.config.published import DEFAULTS, PublishedOptions
from everypoint.config.trackers import ImportedPreset
from everypoint.errors import ConfigError, InputError
from everypoint.geometry import scale_index
from everypoint.motion.cadex.checkpoint import ImportedCadex
from everypoint.motion.inference.readout import model_tracks
from everypoint.motion.layers.checkpoints import Tensors
from everypoint.motion.model import VideoModel
from everypoint.motion.omnimotion.checkpoint import converted
from everypoint.trackers.track_inputs import TrackInputs

FORMAT = 1
PARTS = ("deform_mlp", "feature_mlp", "color_mlp", "depth_mem", "depths", "num_imgs")
MOST_FRAMES = 100_000
RELEASED = {"near": -0.5, "far": 0.5}  # the depths with which OmniMotion's released DAVIS files were trained
logger = logging.getLogger(__name__)


class Checkpoint(NamedTuple):
    """A model that is ready to be read out, and what it was made of."""

    model: VideoModel
    content: dict[str, Any]
    options: PublishedOptions

    def save(self, path: str | Path) -> None:
        """Write the imported model."""
        own = {"format": FORMAT, "options": self.options.given()}
        atomic.write_with(path, lambda file: torch.save({**self.content, "everypoint": own}, file))

    def require_frames(self, frames: int, video: str) -> None:
        """Raise :class:`InputError` unless the model is of a video with so many frames."""
        if frames != self.model.frames:
            cure = f"name its own video, or use the frames of its training (max_frames {self.model.frames})"
            raise InputError(f"the checkpoint has {self.model.frames} frames, but {video} has {frames}", cure=cure)


def read_checkpoint(path: Path, given: PublishedOptions, size: tuple[int, int]) -> Checkpoint:
    """Read a published or imported file of a video of ``size`` (H, W); raises :class:`InputError` for any other."""
    what = f"{path} is not a checkpoint of OmniMotion or OmniTrackFast that can be queried"
    content = _loaded(path, what)
    try:
        own = content.get("everypoint", {"format": FORMAT, "options": {}})
        if own["format"] != FORMAT:
            raise ValueError("a newer everypoint has imported it")
        known = own["options"] | given.given()
        if _is_released(content) and not RELEASED.keys() & known.keys():
            logger.warning("%s looks like one of the released DAVIS files, so near -0.5 and far 0.5 apply.", path)
            known |= RELEASED
        options: Any = checked(PublishedOptions, DEFAULTS | {"size": size} | known, str(path))
        if options.far <= options.near:
            raise ConfigError(f"far ({options.far:g}) must be larger than near ({options.near:g})")
        content = {key: content[key] for key in PARTS if key in content}
        model = _model(content, options)
    except KeyError as error:
        raise InputError(what, f"it lacks {error.args[0]}") from error
    except (RuntimeError, TypeError, IndexError, AttributeError) as error:
        raise InputError(what, "its tensors do not fit each other") from error
    except ValueError as error:
        raise InputError(what, str(error)) from error
    return Checkpoint(model, content, options)


def _is_released(content: dict[str, Any]) -> bool:
    """Whether a checkpoint has the layout of OmniMotion's released DAVIS files: rays, no masks, no affine map."""
    signs = ".mask", "affine_mlp", "proj.2"
    return "color_mlp" in content and not any(sign in key for key in content["deform_mlp"] for sign in signs)


def _loaded(path: Path, what: str) -> dict[str, Any]:
    if not path.is_file():
        raise InputError(f"there is no file {path}")
    try:
        if zipfile.is_zipfile(path):
            with zipfile.ZipFile(path) as archive:  # torch does not verify its checksums
                if archive.testzip():
                    raise zipfile.BadZipFile
        content = load_torch(path)
    except Exception as error:  # torch raises many kinds
        raise InputError(what, "it is damaged, or contains something other than tensors") from error
    if not isinstance(content, dict) or "deform_mlp" not in content:
        pips = isinstance(content, dict) and "model_state_dict" in content
        raise InputError(
            what, "it lacks deform_mlp", "set a model of PIPs++ as overrides.pips2.weights" if pips else ""
        )
    return content


def _model(content: dict[str, Any], options: PublishedOptions) -> VideoModel:
    state = {name: part for name, part in content.items() if isinstance(part, torch.Tensor)}
    for name, part in content.items():
        if isinstance(part, dict):
            state |= {f"{name}.{key.removeprefix('module.')}": value for key, value in part.items()}
    tensors, frames = Tensors(state), int(content["num_imgs"])
    if not 0 < frames <= MOST_FRAMES:
        raise ValueError(f"it claims {frames} frames")
    if not all(value.isfinite().all() for value in state.values()):
        raise ValueError("some of its weights are not numbers")
    convert = ImportedCadex if "deform_mlp.bound" in tensors else converted
    model = convert(tensors, frames, options).requires_grad_(False)
    model_tracks(model, np.array([[frames - 1, 0, 0]], np.float32), range(1))  # so that misfits of layers show now
    return model


def open_tracker(preset: ImportedPreset, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """See :func:`everypoint.trackers.base.open_tracker`. The frames may have another size than in training."""
    if inputs.model is None:
        raise InputError("this video has no imported model", cure="run `everypoint import MODEL.pth --video VIDEO`")
    size = inputs.frames.shape[1:3]
    checkpoint = read_checkpoint(inputs.model, preset, inputs.original_size or size)
    checkpoint.require_frames(len(inputs.frames), "the video")
    model = checkpoint.model.to(device)

    def follow(queries: np.ndarray) -> TrackArrays:
        asked = np.column_stack([queries[:, 0], _resized(queries[:, 1:], size, model.frame_size)])
        with full_precision():
            found = model_tracks(model, asked)
        return found._replace(tracks=_resized(found.tracks, model.frame_size, size))

    return follow


def _resized(xy: np.ndarray, old: tuple[int, int], new: tuple[int, int]) -> np.ndarray:
    return xy if old == new else scale_index(xy, old, new)
