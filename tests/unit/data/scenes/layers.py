"""Which layer of a scene each pixel shows."""

import numpy as np

from everypoint.data.scenes.truth import Scene, pixel_centres, surface_at


def surfaces(scene: Scene, t: int) -> np.ndarray:
    """The visible layer at every pixel centre of frame ``t``, int64 [H, W]; -1 where there is none."""
    return surface_at(scene, t, pixel_centres(scene))[0].reshape(scene.size)
