"""Seeded variants of the clips with true cameras, as ordinary filming and editing make them."""

import subprocess
from typing import NamedTuple

import cv2
import imageio_ffmpeg
import numpy as np

from benchmarks.common.runs import SHARED
from everypoint.data.video.decoding.images import read_image
from everypoint.data.video.paths import image_files

DATA = SHARED / "data" / "geometry"
SHARES = {
    "room": 0.35,
    "sitting": 0.15,
    "kitti": 0.15,
    "halfsphere": 0.15,
    "walking": 0.12,
    "standing": 0.05,
    "bandage": 0.03,
}
MAX_STRIDES = {"room": 3, "kitti": 1, "halfsphere": 1, "bandage": 1}  # 2 for the others
FRAMES = 24, 40  # without a pause
CHANCE = 0.25  # of each change; a zoom has half of it
SUBTITLES = (
    "We came back here in the spring of that year",
    "and nothing at all had changed",
    "Who would have thought so?",
)
NOISE_LEVELS = 2.0  # of the sensor, so that the frames of a pause differ


class Variant(NamedTuple):
    """A range of a clip, and what is done to it. The defaults change nothing."""

    clip: str
    start: int
    frames: int
    stride: int
    backwards: bool = False
    pause: tuple[int, int] = (0, 0)  # its place and its length in frames
    crop: float = 1.0  # the magnification
    offset: tuple[float, float] = (0.0, 0.0)  # of the crop, as a share of the margin
    barrel: float = 0.0  # at the frame's corner, in the division model, which is not the one that everypoint fits
    zoom: float = 1.0  # the magnification of the last frame
    subtitles: bool = False
    logo: bool = False
    crf: int = 0  # of H.264

    @classmethod
    def drawn(cls, seed: int, number: int) -> Variant:
        """The variant with this number in the sweep of a seed."""
        random = np.random.default_rng([seed, number])
        clip = str(random.choice(list(SHARES), p=list(SHARES.values())))
        total, stride = len(image_files(DATA / clip / "color")), int(random.integers(MAX_STRIDES.get(clip, 2))) + 1
        frames = min(int(random.integers(*FRAMES, endpoint=True)), total // stride)
        variant = cls(clip, int(random.integers(total - (frames - 1) * stride)), frames, stride, random.random() < 0.5)
        offset = random.uniform(-1, 1, 2).round(2) * (random.random() < 0.5)
        changes: list[dict] = [
            {"pause": (int(random.choice([0, frames // 2, frames - 1])), int(random.integers(10, 50)))},
            {"crop": round(random.uniform(1.05, 1.3), 2), "offset": tuple(offset.tolist())},
            {"barrel": round(random.uniform(0.03, 0.25), 2)},
            {"zoom": round(random.uniform(1.1, 1.5), 2)},
            {"subtitles": True},
            {"logo": True},
            {"crf": int(random.integers(20, 31))},
        ]
        for change in changes:
            if random.random() < (CHANCE / 2 if "zoom" in change else CHANCE):
                variant = variant._replace(**change)
        return variant

    def __str__(self) -> str:
        changes = [
            f"{name}={getattr(self, name)}" for name, of in self._field_defaults.items() if getattr(self, name) != of
        ]
        return " ".join([f"{self.clip}[{self.start}:{self.start + self.frames * self.stride}:{self.stride}]", *changes])

    @property
    def order(self) -> np.ndarray:
        """The clip's frame [T] that each frame shows."""
        order = (self.start + self.stride * np.arange(self.frames))[:: -1 if self.backwards else 1]
        return np.insert(order, self.pause[0], [order[self.pause[0]]] * self.pause[1])

    @property
    def magnifications(self) -> np.ndarray:
        """The factor [T] of the focal length. With distortion, it is what keeps the frame's corners filled."""
        return self.crop / (1 - self.barrel) * np.geomspace(1, self.zoom, len(self.order))

    def from_clip(self, xy: np.ndarray, size: tuple[int, int]) -> np.ndarray:
        """Where the variant shows raster positions [T, N, 2] of the clip's frames in ``order``."""
        middle = np.array(size[::-1]) / 2
        pinhole = (xy - self._middle_in_clip(middle)) * self.magnifications[:, None, None]
        squares = np.vecdot(pinhole, pinhole)[..., None] / (middle @ middle)
        return middle + 2 * pinhole / (1 + np.sqrt(1 + 4 * self.barrel * squares))

    def render(self) -> np.ndarray:
        """The frames uint8 [T, H, W, 3]."""
        files = image_files(DATA / self.clip / "color")
        sources = {t: read_image(files[t])[..., :3] for t in set(self.order.tolist())}
        height, width = sources[self.start].shape[:2]
        middle = np.array([width, height]) / 2
        offsets = np.mgrid[:height, :width][::-1].transpose(1, 2, 0) + 0.5 - middle
        pinhole = offsets / (1 - self.barrel * np.vecdot(offsets, offsets)[..., None] / (middle @ middle))
        pinhole, shift = np.ascontiguousarray(pinhole, np.float32), self._middle_in_clip(middle) - 0.5
        random, frames = np.random.default_rng(0), []
        noise = random.normal(0, NOISE_LEVELS, (2 * height, width, 1)).round().astype(np.int16).repeat(3, 2)
        for k, (t, factor) in enumerate(zip(self.order, self.magnifications, strict=True)):
            places = cv2.transform(pinhole, np.column_stack([np.eye(2) / factor, shift]))
            frame = cv2.remap(sources[t], places, None, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
            if self.pause[1]:
                frame = cv2.add(frame, noise[random.integers(height) :][:height], dtype=cv2.CV_8U)
            for line in range(2 * self.subtitles):
                _write(
                    frame,
                    SUBTITLES[(k // 20 + line) % len(SUBTITLES)],
                    0.12 * width,
                    height - (0.07 - 0.045 * line) * width,
                )
            if self.logo:
                _write(frame, "[#] NEWS 24", 0.75 * width, 0.05 * width)
            frames.append(frame)
        return _compressed(np.stack(frames), self.crf) if self.crf else np.stack(frames)

    def _middle_in_clip(self, middle: np.ndarray) -> np.ndarray:
        return middle * (1 + np.array(self.offset) * (1 - 1 / self.crop))


def _write(frame: np.ndarray, text: str, x: float, y: float) -> None:
    """Draw white text with a black outline."""
    for grey, thickness in (0, 4), (255, 1):
        font = cv2.FONT_HERSHEY_SIMPLEX, frame.shape[1] / 900
        cv2.putText(frame, text, (round(x), round(y)), *font, (grey,) * 3, thickness, cv2.LINE_AA)


def _compressed(frames: np.ndarray, crf: int) -> np.ndarray:
    """Frames after encoding and decoding with H.264."""
    raw, data = f"-f rawvideo -pix_fmt rgb24 -s {frames.shape[2]}x{frames.shape[1]}", frames.tobytes()
    for options in f"{raw} -i - -preset veryfast -threads 1 -crf {crf} -f h264 -", f"-threads 1 -f h264 -i - {raw} -":
        command = [imageio_ffmpeg.get_ffmpeg_exe(), "-v", "error", *options.split()]
        data = subprocess.run(command, input=data, stdout=subprocess.PIPE, check=True).stdout
    return np.frombuffer(data, np.uint8).reshape(frames.shape)
