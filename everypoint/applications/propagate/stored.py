"""The layers of paint that a run has rendered, each by itself, so that the viewer can show, hide and export them.

Each has a file ``layers/PRESET/DIGEST.npz`` in the results of its video.
"""

import contextlib
import hashlib
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import cv2
import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.masks import decoded
from everypoint.errors import ArtifactError

FOLDER = "layers"
DIGITS = 16  # of the digest that names the file of a layer


class RenderedLayer(NamedTuple):
    """One layer in all frames."""

    files: list[bytes]  # a PNG image per frame
    present: np.ndarray  # bool [T], whether it shows in that frame
    behind: frozenset[str]  # the names of the files with the masks of the objects that cover it

    @classmethod
    def of(cls, files: Iterable[bytes], behind: Iterable[str]) -> RenderedLayer:
        """From its images alone."""
        files = list(files)
        return cls(files, np.array([decoded(file)[..., 3].any() for file in files]), frozenset(behind))


def layer_digest(meta: VideoMeta, t: int, image: np.ndarray, changes: Mapping[str, Any]) -> str:
    """Identify a layer by its video, its frame in use, its pixels uint8 [H, W, 4] there, and its own options."""
    video = [meta.source_hash, meta.start, meta.stride, meta.frames]
    pixels = cv2.cvtColor(image, cv2.COLOR_RGBA2mRGBA)  # placing an image keeps only these values exactly
    return fingerprint_of([video, t, hashlib.sha256(pixels.tobytes()).hexdigest(), changes])[:DIGITS]


def save_rendered(results: Path, preset: str, layers: Mapping[str, RenderedLayer]) -> None:
    """Replace the layers of a preset in a video's results. ``layers`` are by digest."""
    folder = results / FOLDER / preset
    for digest, (files, present, behind) in layers.items():
        atomic.save_npz(
            folder / f"{digest}.npz",
            data=np.frombuffer(b"".join(files), np.uint8),
            ends=np.cumsum([len(file) for file in files]),
            present=present,
            behind=np.array(sorted(behind), np.str_),
        )
    for path in list(folder.glob("[0-9a-f]" * DIGITS + ".npz")):
        if path.stem not in layers:
            path.unlink()


def has_rendered(results: Path) -> bool:
    """Whether a run has stored any layer in a video's results."""
    return any(results.glob(f"{FOLDER}/*/*.npz"))


def load_rendered(results: Path, digest: str) -> RenderedLayer | None:
    """The layer with this digest, as any preset has rendered it last; None if none has."""
    paths = results.glob(f"{FOLDER}/*/{digest}.npz")
    for path in sorted(paths, key=lambda path: path.stat().st_mtime, reverse=True):
        with contextlib.suppress(ArtifactError):
            stored = atomic.load_npz(path)
            files = [part.tobytes() for part in np.split(stored["data"], stored["ends"][:-1])]
            return RenderedLayer(files, stored["present"], frozenset(stored["behind"].tolist()))
    return None
