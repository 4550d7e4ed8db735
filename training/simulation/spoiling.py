"""What cameras and codecs do to clean renderings."""

import tempfile
from pathlib import Path

import cv2
import imageio_ffmpeg
import numpy as np

from training.simulation.parts import log_uniform


def spoiled(images: np.ndarray, random: np.random.Generator) -> np.ndarray:
    """Frames uint8 [T, H, W, 3] with any of defocus, changing exposure, noise and compression."""
    if random.random() < 0.35:
        sigma = random.uniform(0.4, 1.2)
        images = np.array([cv2.GaussianBlur(image, (0, 0), sigma) for image in images])
    if random.random() < 0.3:
        images = images * np.exp(np.cumsum(random.normal(0, 0.015, (len(images), 1, 1, 1)), axis=0))
    if random.random() < 0.55:
        images = images + log_uniform(random, 0.7, 8) * random.standard_normal(images.shape, np.float32)
    frames = images.clip(0, 255).round().astype(np.uint8)
    return compressed(frames, int(random.integers(14, 36))) if random.random() < 0.65 else frames


def compressed(frames: np.ndarray, crf: int) -> np.ndarray:
    """Frames after H.264 with this constant rate factor."""
    with tempfile.TemporaryDirectory() as folder:
        path, options = str(Path(folder, "video.mp4")), ["-crf", str(crf), "-threads", "1"]
        writer = imageio_ffmpeg.write_frames(path, frames.shape[2:0:-1], quality=None, output_params=options)
        for frame in (None, *frames):  # the first item starts the generator
            writer.send(frame)
        writer.close()
        _, *decoded = imageio_ffmpeg.read_frames(path)
    return np.frombuffer(bytearray().join(decoded), np.uint8).reshape(frames.shape)
