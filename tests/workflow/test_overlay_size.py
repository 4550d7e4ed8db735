"""An overlay has the size that was asked for, also if the tracker saw smaller frames."""

import av
import numpy as np
import pytest

from tests.workflow.conftest import SIZE, add_mp4, frames_of


@pytest.mark.slow
def test_an_overlay_is_drawn_on_the_video_itself(workspace):
    work = workspace(methods=["draft"], frames={"max_side": 48}, overlay={"enabled": True, "max_side": 4 * max(SIZE)})
    frames = frames_of("two_planes", 4).repeat(4, axis=1).repeat(4, axis=2)
    frames[:, :16] = 255 * (np.arange(frames.shape[2]) // 2 % 2)[:, None]  # stripes that the tracked frames have lost
    add_mp4(work.videos, "clip", frames)
    work.finished()
    with av.open(work.results / "clip/overlay/draft/overlay.mp4") as video:
        picture = next(video.decode(video=0)).to_ndarray(format="rgb24")
    assert picture.shape == frames.shape[1:]
    assert picture[:8].std() > 80  # 127 for perfect stripes, and near 0 for enlarged frames
