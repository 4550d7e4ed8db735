"""Results of a square that slides over a moving background. Its flows are exact, except where a test needs a fault."""

from pathlib import Path

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.artifacts.runs.key import KEY_FILE, Key
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.presets import load_preset
from everypoint.motion.files import save_model
from tests.unit.base.artifacts.made import save_video
from tests.unit.correspondences.filter.worlds import MemoryStore, written
from tests.unit.supervision.long_tracks import made as world

FRAMES, SIZE = 5, world.SIZE
SCALE = 2  # original pixels per working pixel
META = VideoMeta("clip", "", "ab", 25.0, FRAMES, *SIZE, SCALE * SIZE[0], SCALE * SIZE[1])
PIXELS = np.stack(np.meshgrid(np.arange(SIZE[1]), np.arange(SIZE[0])), -1).astype(np.float32)
WRONG_FLOW = np.s_[50:56, 60:70]  # of the background, from frame 0 to frame 4
OTHER_FEATURES = np.s_[4:16, 66:86]  # of frame 3
DIGESTS = {"flow": "f" * 20, "features": "e" * 20, "depth": "d" * 20, "sparse": "5" * 20, "source_tracks": "7" * 20}
DIGESTS |= {"matches": "a" * 20, "filter": "b" * 20, "long_tracks": "c" * 20}


def true_flow(i: int, j: int) -> tuple[np.ndarray, np.ndarray]:
    """The flow [H, W, 2], and where its end is visible, [H, W]."""
    queries = np.column_stack([np.full(PIXELS[..., 0].size, i), PIXELS.reshape(-1, 2)])
    xy, visible, _ = world.truth(queries, frames=FRAMES)
    return xy[:, j].reshape(PIXELS.shape) - PIXELS, visible[:, j].reshape(SIZE)


def folder_of(video: Path, stage: str) -> Path:
    return video / stage / f"method-{DIGESTS[stage]}"


def finish(folder: Path, **inputs: str) -> None:
    """Write the key of a result, whose ``inputs`` name the stage that has made each argument."""
    digests = {argument: [DIGESTS[stage]] for argument, stage in inputs.items()} | {"frames": ["0" * 20]}
    Key(folder.name.rpartition("-")[2], {"inputs": digests}, files={KEY_FILE: ""}).save(folder / KEY_FILE)


def video_with_flows(results: Path) -> Path:
    """The folder of the video, with its frames, flows and features."""
    video = results / "clip"
    save_video(video / "frames", world.images(frames=FRAMES), META)
    flows = {(i, j): true_flow(i, j)[0] for i in range(FRAMES) for j in range(FRAMES) if i != j}
    flows[0, 4][WRONG_FLOW] += 6
    written(MemoryStore(flows), part := folder_of(video, "flow") / "1of1")
    finish(part)
    features = np.zeros((FRAMES, *SIZE, 2), np.float16) + np.float16([1, 0])
    features[3][OTHER_FEATURES] = 0, 1
    atomic.save_npy(path := folder_of(video, "features") / "features.npy", features)
    atomic.write_json(path.with_suffix(".json"), {"sha256": sha256_of(path)})
    finish(path.parent)
    return video


def save_still_model(video: Path, preset: str, tracks: LongTracks | None = None, **inputs: str) -> None:
    """A finished fit whose model moves no point, so that its error is the true motion."""
    options = load_preset("motion-model", {"motion-model": world.KINDS["motion-model"]}).model
    model = options.build(tracks.frames if tracks else FRAMES, SIZE, 0)
    if tracks:
        model.keep(tracks)
    save_model(video / "optimize" / preset / "model.pt", model)
    finish(video / "optimize" / preset, **inputs)


def in_working_pixels(xy: np.ndarray) -> np.ndarray:
    """Raster points of the original frames as index points of the working ones."""
    return xy / SCALE - 0.5
