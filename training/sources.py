"""The media of sources.yaml. They are all that the training reads, apart from what it renders."""

import functools
import json
from collections.abc import Iterator
from pathlib import Path, PurePosixPath
from typing import Literal, NamedTuple

import cv2
import imageio_ffmpeg
import numpy as np
import yaml
from pydantic import BaseModel, ConfigDict

from everypoint.data.assets.fetch import fetch_asset
from everypoint.data.assets.registry import Asset, Sha256
from everypoint.data.video.decoding.images import read_image
from everypoint.data.video.decoding.pixels import resize_frame

LIST = Path(__file__).with_name("sources.yaml")
FREE_ON_FLICKR = (4, 7, 8)  # COCO's numbers for CC BY 2.0, no known restrictions, and works of the US government
MIN_CUTOUT_PX, PERSON = 2500, 1  # the area of a useful outline, and COCO's category of people
PIECE_FRAMES = 24


class Collection(BaseModel):
    """Files under one address with the same terms. ``shots`` has the seconds at which pieces of a video begin."""

    model_config = ConfigDict(extra="forbid", frozen=True)

    use: Literal["photos", "cutouts", "footage"]
    licence: str
    licence_url: str
    credit: str
    url: str
    files: dict[str, Sha256]
    shots: dict[str, list[float]] = {}

    def asset(self, path: str) -> Asset:
        """One of the files, as our downloader needs it."""
        return Asset(
            name=f"training-{self.files[path][:16]}",
            kind="clip",
            sources=[{"url": self.url + path}],
            sha256=self.files[path],
            licence=self.licence,
            licence_url=self.licence_url,
            fits="the training of the bundled weights",
        )

    def fetched(self, *suffixes: str) -> dict[str, Path]:
        """Download the files with one of some suffixes, or all, verify their hashes, and return their paths by name."""
        paths = [path for path in self.files if path.endswith(suffixes or "")]
        return {PurePosixPath(path).name: fetch_asset(self.asset(path)) for path in paths}


class Cutout(NamedTuple):
    """A real thing within its bounding box."""

    picture: np.ndarray  # uint8 [H, W, 4]; the colours also continue where alpha is 0
    is_person: bool


@functools.cache
def collections() -> dict[str, Collection]:
    """The list's entries by name."""
    return {name: Collection(**entry) for name, entry in yaml.safe_load(LIST.read_text(encoding="utf-8")).items()}


def provide() -> None:
    """Download all missing files, and check the others."""
    for collection in collections().values():
        collection.fetched()


@functools.cache
def photos() -> list[np.ndarray]:
    """All photographs, uint8 [H, W, 3]."""
    return [_photo(path) for of in collections().values() for path in of.fetched(".png", ".jpg").values()]


@functools.cache
def cutouts() -> list[Cutout]:
    """The things that COCO's annotators have outlined in the listed photographs."""
    return [cutout for of in collections().values() if of.use == "cutouts" for cutout in _cutouts_of(of)]


def pieces() -> list[tuple[Collection, str, float]]:
    """The collection, path and first second of each piece of footage."""
    return [(of, path, first) for of in collections().values() for path, firsts in of.shots.items() for first in firsts]


def footage(number: int, size: tuple[int, int]) -> np.ndarray:
    """The frames uint8 [PIECE_FRAMES, H, W, 3] of a piece without a cut, cropped and scaled to ``size`` (H, W)."""
    collection, path, first = pieces()[number]
    header, *data = imageio_ffmpeg.read_frames(
        str(fetch_asset(collection.asset(path))),
        input_params=["-ss", str(first), "-threads", "1"],
        output_params=["-frames:v", str(PIECE_FRAMES), "-fps_mode", "passthrough"],
    )
    width, height = header["size"]
    margin = max(width - height * size[1] // size[0], 0) // 2
    frames = (np.frombuffer(of, np.uint8).reshape(height, width, 3)[:, margin : width - margin] for of in data)
    return np.stack([resize_frame(frame, size) for frame in frames])


def _photo(path: Path) -> np.ndarray:
    return np.ascontiguousarray(read_image(path)[..., :3])


def _cutouts_of(collection: Collection) -> Iterator[Cutout]:
    listed = collection.fetched(".jpg")
    for path in collection.fetched(".json").values():
        labels = json.loads(path.read_bytes())
        for image in (of for of in labels["images"] if of["file_name"] in listed):
            if image["license"] not in FREE_ON_FLICKR:
                raise ValueError(f"{LIST.name} lists {image['file_name']}, whose licence limits its use")
            photo = _photo(listed[image["file_name"]])
            for thing in labels["annotations"]:
                if thing["image_id"] == image["id"] and thing["area"] > MIN_CUTOUT_PX and not thing["iscrowd"]:
                    yield Cutout(_outlined(photo, thing["segmentation"]), thing["category_id"] == PERSON)


def _outlined(photo: np.ndarray, polygons: list[list[float]]) -> np.ndarray:
    corners = [np.rint(polygon).astype(np.int32).reshape(-1, 2) for polygon in polygons]
    alpha = cv2.fillPoly(np.zeros(photo.shape[:2], np.uint8), corners, 255)
    left, top, width, height = cv2.boundingRect(alpha)
    return np.dstack([photo, cv2.blur(alpha, (3, 3))])[top : top + height, left : left + width].copy()
