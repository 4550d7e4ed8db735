"""Objects as MOTChallenge's boxes and as a COCO data set, for tools that score trackers or train detectors."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.marks.shapes import rle_of
from everypoint.data.video.frame_names import FrameNames
from everypoint.data.video.sidecars import used_frames
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.timing.photos import photos_in

DESCRIPTION = "Objects segmented by everypoint"


class BoxWriter:
    """Collects the masks of objects with these ``names`` by number. Both formats count the frames of the source."""

    def __init__(self, names: Mapping[int, str], meta: VideoMeta, entry: Entry | None) -> None:
        self._names = names
        self._meta = meta
        self._entry = entry
        self._frames = used_frames(meta).tolist()
        self._annotations: dict[tuple[int, int], dict[str, Any]] = {}

    def add(self, number: int, t: int, mask: np.ndarray) -> None:
        """Take an object's mask bool [H, W] of the original size, in a frame in use."""
        if area := int(np.count_nonzero(mask)):
            self._annotations[self._frames[t], number] = {
                "image_id": self._frames[t],
                "category_id": 1,
                "track_id": number,
                "name": self._names[number],
                "bbox": cv2.boundingRect(mask.view(np.uint8)),
                "area": area,
                "iscrowd": 0,
                "segmentation": rle_of(mask),
            }

    def write_mot(self, path: Path) -> None:
        """Write a tracker's results, whose frames and pixels count from 1."""
        lines = []
        for frame, number in sorted(self._annotations):
            left, top, width, height = self._annotations[frame, number]["bbox"]
            lines.append(f"{frame + 1},{number},{left + 1},{top + 1},{width},{height},1,-1,-1,-1\n")
        atomic.write_text(path, "".join(lines))

    def write_coco(self, path: Path) -> None:
        """Write a data set with one category. The id of an image is its frame, from 0."""
        entry = self._entry
        files = photos_in(entry.path, entry.clock).files if entry and entry.kind == "images" else []
        names = FrameNames(None)
        size = {"width": self._meta.original_width, "height": self._meta.original_height}
        data = {
            "info": {"description": DESCRIPTION},
            "licenses": [],
            "categories": [{"id": 1, "name": "object", "supercategory": "object"}],
            "images": [
                {"id": t, "file_name": files[t].name if files else f"{names[t]}.png"} | size for t in self._frames
            ],
            "annotations": [{"id": k} | one for k, one in enumerate(self._annotations.values(), 1)],
        }
        atomic.write_text(path, json.dumps(data))
