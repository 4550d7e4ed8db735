"""Make the animation of docs/propagate.md, in which paint follows its surface: ``python docs/images/paint.py``."""

from pathlib import Path

import cv2
import numpy as np
from PIL import Image

import everypoint
from everypoint.data.assets.fetch import fetch

model = everypoint.fit(fetch("bikes"), start=187, max_frames=32)
paint = np.zeros((*model.meta.original_size, 4), np.uint8)
cv2.rectangle(paint, (215, 30), (425, 80), (255, 205, 0, 255), -1)
cv2.putText(paint, "everypoint", (232, 66), cv2.FONT_HERSHEY_DUPLEX, 1.1, (30, 30, 90, 255), 2, cv2.LINE_AA)
first, *rest = map(Image.fromarray, model.propagate(paint, frame=31).over_frames())  # which has no pedestrian
first.save(Path(__file__).with_suffix(".webp"), save_all=True, append_images=rest, duration=80, loop=0, quality=55)
