"""Doubles of the data sets that tests cannot download, with their real layout and size.

Most videos are holes in a sparse file, so a pickle of gigabytes takes milliseconds and no disk space. Python's own
pickler writes them, and a test checks that the bytes are those of real arrays. Each function names the source of its
layout. ``tapnet`` is github.com/google-deepmind/tapnet at c2cbab8.
"""

import io
import json
import math
import os
import pickle
import sys
import types
import zipfile
from collections.abc import Collection
from pathlib import Path
from unittest import mock

import numpy as np
from PIL import Image

PROTOCOL = 4  # the default of the Python versions that wrote the data sets
HOLE_BYTES = 1 << 16  # the pickler hands larger data to the file without a copy
DAVIS_FRAMES = {  # the validation set of DAVIS 2017, which TAP-Vid annotates: 1,999 frames
    "bike-packing": 69,
    "blackswan": 50,
    "bmx-trees": 80,
    "breakdance": 84,
    "camel": 90,
    "car-roundabout": 75,
    "car-shadow": 40,
    "cows": 104,
    "dance-twirl": 90,
    "dog": 60,
    "dogs-jump": 66,
    "drift-chicane": 52,
    "drift-straight": 50,
    "goat": 90,
    "gold-fish": 78,
    "horsejump-high": 50,
    "india": 81,
    "judo": 34,
    "kite-surf": 50,
    "lab-coat": 47,
    "libby": 49,
    "loading": 50,
    "mbike-trick": 79,
    "motocross-jump": 40,
    "paragliding-launch": 80,
    "parkour": 100,
    "pigs": 79,
    "scooter-black": 43,
    "shooting": 40,
    "soapbox": 99,
}
DAVIS_TRAINING_FRAMES = {"bear": 82, "dog-agility": 25, "horsejump-low": 60}  # those of its training set in BADJA
VideoArray = type("_VideoArray", (np.ndarray,), {"__module__": "mediapy"})  # what mediapy.read_video returns


class SparseArray:
    """Pickles like an array that starts with the bytes ``head`` and is zero after them."""

    def __init__(self, shape: tuple[int, ...], dtype="u1", head: bytes = b"", kind: type = np.ndarray) -> None:
        self.shape, self.dtype, self.head, self.kind = shape, np.dtype(dtype), head, kind

    def __len__(self) -> int:
        return self.shape[0]


class _SparseFile:
    """A file that leaves a hole where the data of a :class:`SparseArray` is zero."""

    def __init__(self, file) -> None:
        self.file, self.heads = file, {}

    def write(self, data) -> None:
        head = self.heads.get(id(data), data)
        self.file.write(head)
        if len(data) > len(head):
            self.file.seek(len(data) - len(head), os.SEEK_CUR)


def dump(content, path: Path) -> Path:
    """``pickle.dump`` into a sparse file."""

    class Pickler(pickle.Pickler):
        def reducer_override(self, array):
            if not isinstance(array, SparseArray):
                return NotImplemented
            data = bytes(math.prod(array.shape) * array.dtype.itemsize)  # takes no memory as long as nobody reads it
            assert len(data) >= HOLE_BYTES
            sparse.heads[id(data)] = array.head
            function, arguments, state = np.zeros(1, array.dtype).view(array.kind).__reduce__()
            return function, arguments, (state[0], array.shape, array.dtype, False, data)

    mediapy = types.ModuleType("mediapy")
    mediapy._VideoArray = VideoArray
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(path, "wb") as file, mock.patch.dict(sys.modules, mediapy=mediapy):
        Pickler(sparse := _SparseFile(file), PROTOCOL).dump(content)
    return path


def first_frame(height: int, width: int) -> np.ndarray:
    """The first frame of every video, a smooth picture without symmetry. The other frames are black."""
    y, x = np.mgrid[:height, :width]
    return np.stack([255 * x // width, 255 * y // height, np.full_like(x, 90)], axis=-1).astype(np.uint8)


def _example(video, tracks: int, dtype=np.float32) -> dict:
    random = np.random.default_rng(len(video))
    points = random.random((tracks, len(video), 2)).astype(dtype)
    return {"video": video, "points": points, "occluded": points[..., 0] > 0.8}


def _encoded(image: Image.Image, kind: str) -> bytes:
    image.save(memory := io.BytesIO(), kind)
    return memory.getvalue()


def tapvid_davis(folder: Path, size: tuple[int, int] = (480, 854)) -> Path:
    """One dict by name, 2.46 GB: ``create_davis_dataset`` in tapnet/tapvid/evaluation_datasets.py."""
    head = first_frame(*size).tobytes()
    videos = {name: _example(SparseArray((count, *size, 3), head=head), 22) for name, count in DAVIS_FRAMES.items()}
    return dump(videos, folder / "tapvid_davis.pkl")


def tapvid_rgb_stacking(folder: Path) -> Path:
    """One list, 2.46 GB: ``create_rgb_stacking_dataset`` in tapnet/tapvid/evaluation_datasets.py."""
    head = first_frame(256, 256).tobytes()
    videos = [_example(SparseArray((250, 256, 256, 3), head=head), 30) for _ in range(50)]
    return dump(videos, folder / "tapvid_rgb_stacking.pkl")


def robotap(folder: Path) -> Path:
    """265 videos in five dicts, as arrays of the class that ``read_video`` in mediapy/__init__.py returns.

    The files are named as CoTracker's cotracker/datasets/tap_vid_datasets.py reads them. The numbers of frames and
    tracks are the means of the RoboTAP paper. The size of the frames and the names of the videos are assumed.
    """
    head = first_frame(256, 320).tobytes()
    for split in range(5):
        videos = (SparseArray((272, 256, 320, 3), head=head, kind=VideoArray) for _ in range(53))
        content = {f"arm_{split}_{number}": _example(video, 44) for number, video in enumerate(videos)}
        dump(content, folder / f"robotap_split{split}.pkl")
    return folder


def tapvid_kinetics(folder: Path, shards: int = 10) -> Path:
    """The first ``shards`` of ten lists of 119 videos: ``generate_example`` in tapnet/tapvid/generate_tapvid.py.

    It calls ``numpy.array`` on 250 JPEG files, which pads them with zeros to the longest, here assumed to have 60 kB.
    """
    head = _encoded(Image.fromarray(first_frame(720, 1280)), "JPEG")
    for shard in range(shards):
        videos = [_example(SparseArray((250,), "S60000", head), 26, np.float64) for _ in range(119)]
        dump(videos, folder / f"{shard:04}_of_0010.pkl")
    return folder


def kinetics_table(path: Path, clips: int = 1189) -> Path:
    """The annotations, one track per row: ``csv_to_dataset`` in tapnet/tapvid/generate_tapvid.py."""
    track = ",".join(f"{0.25 + t / 1001},{0.75 - t / 1003},{int(t % 7 == 0)}" for t in range(250))
    with open(path, "w") as file:
        file.writelines(f"-{clip:010d},5,15,{track}\n" for clip in range(clips) for _ in range(26))
    return path


def davis_2017(path: Path, frames: int | None = None, only: Collection[str] | None = None) -> Path:
    """The archive of 90 videos, cut to ``frames`` each if given: davis2017/davis.py of davis2017-evaluation.

    Its masks are palette images whose values number the objects. Training videos outside BADJA have the mean length,
    and assumed names. ``only`` leaves out the files of all other videos.
    """
    lengths = DAVIS_FRAMES | DAVIS_TRAINING_FRAMES | {f"train-{number}": 70 for number in range(57)}
    labels = np.zeros((480, 854), np.uint8)
    labels[100:200, 100:300], labels[300:400, 500:600] = 1, 2
    mask = Image.fromarray(labels)
    mask.putpalette([0, 0, 0, 128, 0, 0, 0, 128, 0])
    files = {
        "JPEGImages/480p/{}/{:05}.jpg": _encoded(Image.fromarray(first_frame(480, 854)), "JPEG"),
        "Annotations/480p/{}/{:05}.png": _encoded(mask, "PNG"),
    }
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("DAVIS/ImageSets/2017/val.txt", "\n".join(DAVIS_FRAMES))
        archive.writestr("DAVIS/ImageSets/2017/train.txt", "\n".join(sorted(lengths.keys() - DAVIS_FRAMES.keys())))
        for name in only or lengths:
            for pattern, data in files.items():
                for number in range(frames or lengths[name]):
                    archive.writestr("DAVIS/" + pattern.format(name, number), data)
    return path


def badja(path: Path, files: dict[str, bytes]) -> Path:
    """GitHub's archive of benjiebob/BADJA, with the ``files`` of some clips: its README and code/badja_data.py."""
    with zipfile.ZipFile(path, "w") as archive:
        root = "BADJA-e96f94da975e512e707462c2b5c1412b4c10b555"
        archive.mkdir(root)
        archive.writestr(f"{root}/README.md", "# BADJA")
        for name, text in files.items():
            archive.writestr(f"{root}/joint_annotations/{name}.json", text)
    return path


def badja_joints(name: str) -> bytes:
    """A clip's file, with labels in every fifth frame from frame 2 on. Joint n of frame t is at x = 20 n, y = 9 t."""
    rows = [
        {
            "image_path": f"DAVIS/JPEGImages/Full-Resolution/{name}/{t:05}.jpg",
            "segmentation_path": f"DAVIS/Annotations/Full-Resolution/{name}/{t:05}.png",
            "joints": [[9 * t, 20 * n] for n in range(37)],
            "visibility": [n >= 8 and n != 9 for n in range(37)],
        }
        for t in range(2, (DAVIS_FRAMES | DAVIS_TRAINING_FRAMES)[name], 5)
    ]
    return json.dumps(rows).encode()
