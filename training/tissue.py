"""Videos of a blurred, bending surface without corners, before a moving camera that carries its own lamp."""

from collections.abc import Sequence

import cv2
import numpy as np

from everypoint.geometry import index_to_raster, inside_index
from training.layers import CANVAS_PX, Chance, Layer
from training.live.augment import Video
from training.simulation.spoiling import spoiled

FRAMES, POINTS = 20, 60


def tissue(random: np.random.Generator, photos: Sequence[np.ndarray]) -> Video:
    """The lamp's falloff and the dirt on the lens rest in the image, while every point moves."""
    chance = Chance(random, FRAMES, photos)
    picture = chance.picture(640, 480, "wall")
    blurred = cv2.GaussianBlur(picture, (0, 0), chance.between(4, 16))
    detail = chance.between(0.01, 0.15)
    picture = cv2.addWeighted(picture, detail, blurred, 1 - detail, 0)
    path = CANVAS_PX / 2 + chance.noise(chance.between(3, 10), 2) * chance.between(15, 70)
    layer = Layer(chance, picture, chance.pose(chance.between(0.5, 1.6), 8), path, chance.between(0.03, 0.2))
    canvas = np.zeros((FRAMES, CANVAS_PX, CANVAS_PX, 3), np.uint8)
    layer.draw(canvas, np.zeros(canvas.shape[:3], np.uint8), 0, shutter=0.5)

    def pattern(cells: int, deviation: float) -> np.ndarray:
        coarse = np.exp(deviation * random.standard_normal((cells, cells), np.float32))
        return cv2.resize(coarse, (CANVAS_PX, CANVAS_PX), interpolation=cv2.INTER_CUBIC)[..., None]

    canvas = canvas * pattern(3, chance.between(0.05, 0.4)) * pattern(48, chance.between(0.001, 0.01))
    canvas *= np.exp(0.15 * chance.noise(5, 1, 1, 1))
    starts = random.uniform(0, CANVAS_PX, (2, POINTS))
    xy, _ = layer.forward(np.column_stack(layer.backward(FRAMES // 2, *starts)[:2]))
    return Video(spoiled(canvas, random), index_to_raster(xy), inside_index(xy, CANVAS_PX, CANVAS_PX))
