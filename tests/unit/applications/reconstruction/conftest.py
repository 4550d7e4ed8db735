import numpy as np
import pytest

import everypoint
from tests.unit.applications.reconstruction.room import path, render

FRAMES = 14
CARD = np.column_stack([np.full(FRAMES, 14.0), 8 + 3.0 * np.arange(FRAMES)])  # it falls, which no point at rest does


@pytest.fixture(scope="session")
def walk():
    """The poses, the video and the geometry of a camera that moves past a falling card."""
    video = render(poses := path(FRAMES), card=CARD)
    return poses, video, everypoint.reconstruct(video.frames, on_cut="ignore")
