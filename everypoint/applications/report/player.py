"""What the player in ``templates/player.js`` shows: tracks for the viewer, and whole videos for ``report.html``."""

from __future__ import annotations

import base64
import contextlib
import functools
import json
import logging
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, cast

import cv2
import numpy as np
from markupsafe import Markup
from PIL import Image

from everypoint.applications.measure.units import shown_size
from everypoint.applications.report.colours import choose_points, pseudo_depth_colours, track_colours
from everypoint.applications.report.data import VideoReport
from everypoint.applications.report.scene import DepthPictures, Scene, scene_of
from everypoint.base.artifacts.atomic import load_npy
from everypoint.base.artifacts.rates import as_played
from everypoint.base.artifacts.stored_tracks import DOUBTFUL, Tracks, load_tracks
from everypoint.data.video.decoding.pixels import resize_frame
from everypoint.data.video.lazy import LazyFrames
from everypoint.data.video.paths import natural_key
from everypoint.errors import ArtifactError
from everypoint.trackers.next_label import frames_to_label

STEPS = 65535  # a position is a whole number of steps, from one frame size before the frame to one behind it
TOTAL_MB = 200.0  # browsers still open such a page easily
MOST_TRACKS = 800  # a usual grid, with the points that refill it
SIDE = 640  # longest side of a frame in the page, in pixels
PROPOSALS = 3  # frames to label
BACKDROP = 215  # grey behind a cut-out
QUALITY = 74  # of its JPEG

logger = logging.getLogger(__name__)


def track_data(tracks: Tracks) -> dict[str, Any]:
    """Tracks of N points over T frames as a JSON object.

    Positions are rounded to 1/21845 of the frame's size, which is 0.04 px at 854 pixels, and end one frame size outside
    the frame.

    Returns:
        ``ids`` and ``colours`` (``#rrggbb``), lists of N; ``frames``, T; ``size``, [H, W]; ``positions``, base64 of
        uint16 [T, N, 2]; ``visible`` and ``doubtful``, base64 of bits [T, N].
    """
    height, width = tracks.frame_size
    return {
        "ids": [str(name) for name in tracks.query_ids],
        "colours": [f"#{r:02x}{g:02x}{b:02x}" for r, g, b in track_colours(tracks)],
        "frames": len(tracks.xy),
        "size": [int(height), int(width)],
    } | packed(tracks.xy, tracks.visible, tracks.confidence, tracks.frame_size)


def packed(xy: np.ndarray, visible: np.ndarray, confidence: np.ndarray, size: tuple[int, int]) -> dict[str, str]:
    """``positions``, ``visible`` and ``doubtful`` of :func:`track_data` for frames of ``size`` (H, W)."""
    share = np.nan_to_num(xy / np.array(size[::-1]), nan=-1.0)
    steps = np.clip(np.round((share + 1) * (STEPS / 3)), 0, STEPS).astype("<u2")
    parts = {"positions": steps, "visible": np.packbits(visible), "doubtful": np.packbits(confidence < DOUBTFUL)}
    return {name: _text(part.tobytes()) for name, part in parts.items()}


@dataclass(frozen=True)
class Player:
    """A video of the page, with the frames 0, ``step``, 2 ``step`` and so on."""

    frames: np.ndarray  # uint8 [T, H, W, 3], may be memory-mapped or read on demand
    tracks: Mapping[str, Tracks]  # by preset
    step: int
    depths: Mapping[str, np.ndarray] = field(default_factory=dict)  # uint8 [T, h, w], by preset
    layers: Mapping[str, Sequence[Path]] = field(default_factory=dict)  # RGBA images of all frames, by caption
    scene: Scene | None = None

    @property
    def panels(self) -> int:
        """How many pictures play side by side."""
        return len(self.tracks) + bool(self.depths) + len(self.layers) + bool(self.true_depth)

    @functools.cached_property
    def true_depth(self) -> DepthPictures | None:
        """The pictures of the geometry's depth; false if none of it is known."""
        return self.scene and DepthPictures(self.scene.geometry)

    @property
    def to_label(self) -> dict[str, list[int]]:
        """The source's frames in which a further label helps most, by preset. Empty if no point has been corrected."""
        found = {
            preset: tracks.source_frames[frames_to_label(tracks, PROPOSALS)].tolist()
            for preset, tracks in self.tracks.items()
            if tracks.error is not None and ((tracks.confidence == 1) & (tracks.error == 0)).sum(0).max(initial=0) > 1
        }
        return {preset: frames for preset, frames in found.items() if frames}

    @property
    def last(self) -> int:
        """The number of the last frame in the page."""
        return (len(self.frames) - 1) // self.step

    @property
    def data(self) -> Markup:
        """The JSON for the page, made on each access, so that the images of only one video are in memory at a time."""
        first = next(iter(self.tracks.values()))
        images, layers = [], {name: list[str]() for name in self.layers}
        for k, frame in enumerate(_stepped(self.frames, self.step)):
            images.append(_text(_jpeg(frame, first)))
            for name, files in self.layers.items():
                below = np.full_like(frame, BACKDROP) if name == "cut-out" else frame
                layers[name].append(_text(_jpeg(_over(files[k * self.step], below), first)))
        if pictures := self.true_depth:
            layers["depth"] = [_text(_jpeg(pictures[t], first)) for t in range(0, len(self.frames), self.step)]
        value = {
            "fps": as_played(first).fps / self.step,
            "numbers": first.source_frames[:: self.step].tolist(),
            "images": images,
            "layers": layers,
            "tracks": {preset: track_data(_every(tracks, self.step)) for preset, tracks in self.tracks.items()},
            "depths": {
                preset: [_text(_jpeg(pseudo_depth_colours(one), first)) for one in depths[:: self.step]]
                for preset, depths in self.depths.items()
            },
        }
        return Markup(json.dumps(value).replace("<", "\\u003c"))  # so that no name can end the script element


def plan_players(
    videos: Sequence[VideoReport], most: float, damaged: dict[str, list[str]] | None = None
) -> dict[str, Player]:
    """The videos that the page contains, by name: the first ones, until it is full.

    A video that would take more than ``most`` megabytes shows every second frame, or every third, and so on.
    ``damaged`` collects why files cannot be read, by video.
    """
    players, room = {}, TOTAL_MB
    for video in videos:
        errors = [] if damaged is None else damaged.setdefault(video.name, [])
        if room <= 0 or (frames := frames_of(video, errors)) is None:
            continue
        readable = _read(video, "tracks", _tracks, errors)
        tracks = {preset: found for preset, found in readable if len(found.xy) == len(frames)}
        if not tracks:
            continue
        pictures = _read(video, "depth", lambda path: load_npy(path, mmap=True), errors)
        depths = {preset: found for preset, found in pictures if len(found) == len(frames)}
        layers, scene = dict(_layers(video, len(frames))), scene_of(video.geometry)
        if scene:  # its model's pseudo-depth only separates motions, and beside true depth it would mislead
            depths, room = {}, room - scene.megabytes
        middle = [
            *[next(iter(_stepped(frames, 1, len(frames) // 2)))] * (1 + len(layers) + bool(scene)),
            *(pseudo_depth_colours(of[len(frames) // 2]) for of in depths.values()),
        ]
        megabytes = (
            len(frames) * sum(len(_text(_jpeg(picture, next(iter(tracks.values()))))) for picture in middle) / 1e6
        )
        step = math.ceil(megabytes / most)
        room -= megabytes / step
        players[video.name] = Player(frames, tracks, step, depths, layers, scene)
    return players


def _layers(video: VideoReport, frames: int) -> Iterator[tuple[str, list[Path]]]:
    """The images of the objects' cut-out and of the first preset's paint, where they are complete."""
    painted = next((of.propagated.parent for of in video.results.values() if of.propagated), None)
    for name, folder in {"cut-out": video.objects and video.objects.parents[1] / "cutout", "paint": painted}.items():
        files = sorted(folder.glob("*.png"), key=lambda path: natural_key(path.name)) if folder else []
        if len(files) == frames and _rgba(files[0]):
            yield name, files


def _rgba(path: Path) -> Image.Image | None:
    """None for a mask, and for a damaged file."""
    with contextlib.suppress(OSError), Image.open(path) as image:
        return image.copy() if image.mode == "RGBA" else None
    return None


def _over(path: Path, frame: np.ndarray) -> np.ndarray:
    picture = Image.fromarray(frame).convert("RGBA")
    if layer := _rgba(path):
        picture.alpha_composite(layer.resize(picture.size))
    return np.array(picture.convert("RGB"))


def frames_of(video: VideoReport, errors: list[str] | None = None) -> np.ndarray | None:
    """The frames of a video, stored or from its source; None if there are none, or if they are damaged."""
    if isinstance(video.frames, Path):
        try:
            return load_npy(video.frames, mmap=True)
        except ArtifactError as error:
            _note(error, [] if errors is None else errors)
            return None
    return cast(np.ndarray, LazyFrames(video.frames, video.meta)) if video.frames and video.meta else None


def _stepped(frames: np.ndarray | LazyFrames, step: int, first: int = 0) -> np.ndarray | LazyFrames:
    return frames.every(step, first) if isinstance(frames, LazyFrames) else frames[first::step]


def _read(video: VideoReport, kind: str, load: Callable[[Path], Any], errors: list[str]) -> Iterator[tuple[str, Any]]:
    """Each preset with the content of its file of this kind, unless that is missing or damaged."""
    for preset, result in video.results.items():
        try:
            if path := getattr(result, kind):
                yield preset, load(path)
        except ArtifactError as error:
            _note(error, errors)


def _note(error: ArtifactError, errors: list[str]) -> None:
    logger.warning("%s", error)
    errors.append(str(error))


def _tracks(path: Path) -> Tracks:
    tracks = load_tracks(path)
    return tracks.select(choose_points(tracks.queries, MOST_TRACKS))


def _every(tracks: Tracks, step: int) -> Tracks:
    """The tracks in every ``step``-th frame, in square pixels."""
    parts = {name: getattr(tracks, name)[::step] for name in ("xy", "visible", "confidence")}
    size = shown_size(tracks.frame_size, tracks)
    parts["xy"] = parts["xy"] * np.float32([size[1] / tracks.frame_size[1], 1])
    return replace(tracks, **parts, frame_size=size)


def _jpeg(frame: np.ndarray, tracks: Tracks) -> bytes:
    """A frame uint8 [H, W, 3] RGB of the video of these tracks as a small JPEG."""
    height, width = shown_size(frame.shape[:2], tracks)
    scale = min(1.0, SIDE / max(height, width))
    small = resize_frame(frame, (max(1, round(height * scale)), max(1, round(width * scale))))
    options = [cv2.IMWRITE_JPEG_QUALITY, QUALITY]
    return cv2.imencode(".jpg", cv2.cvtColor(small, cv2.COLOR_RGB2BGR), options)[1].tobytes()


def _text(data: bytes) -> str:
    return base64.b64encode(data).decode()
