"""A mask beside a video is propagated by a cached stage, and a grid refills within masks."""

import numpy as np
import pytest
from PIL import Image

from everypoint.base.artifacts.stored_tracks import load_tracks
from tests.unit.applications.propagate.test_propagate import FRAMES, MASKS, overlap
from tests.unit.supervision.long_tracks import made
from tests.workflow.conftest import add_mp4


@pytest.mark.slow
def test_masks_beside_a_video(workspace):
    folder = workspace(paint={"mask_method": "motion"})
    add_mp4(folder.videos, "clip", FRAMES)
    for name in ("clip.propagate", "clip.mask"):
        (folder.videos / name).mkdir()
    for t, mask in enumerate(MASKS):
        Image.fromarray(255 * np.uint8(mask > 0)[:: 1 - 2 * (t > 4), :: 1 - 2 * (t > 4)]).save(
            folder.videos / "clip.mask" / f"{t}.png"
        )
    Image.fromarray(MASKS[4]).save(given := folder.videos / "clip.propagate" / "00004.png")
    overrides = {"motion-model": made.small("motion-model", 200, flow={"quality": "medium"})}
    queries = {"grid": 12, "refill": True}
    folder.configure(methods=["chain", "motion-model"], overrides=overrides, queries=queries, frames={"start": 1})
    run = folder.finished()
    assert [job for job in run.jobs if "propagate" in job] == ["propagate clip motion-model"]
    assert "skipped" not in run.output
    made_here = folder.results / "clip" / "propagate" / "motion-model"
    assert overlap(np.array(Image.open(made_here / "00009.png")) == 3, MASKS[9] == 3) > 0.8
    assert 'src="./clip/propagate/motion-model/video.mp4"' in (folder.results / "report.html").read_text()
    tracks = load_tracks(folder.tracks("clip", "motion-model"))
    assert (tracks.queries[:, 0] >= 4).any()
    assert np.isfinite(tracks.depth).all()
    assert load_tracks(folder.tracks("clip")).depth is None
    assert folder.finished().rules == []
    Image.fromarray(MASKS[4] // 3).save(given)
    assert folder.finished().rules == ["propagate", "report"]
    folder.configure(methods=["chain"])
    assert "nothing is propagated in clip" in folder.finished("-n").output


@pytest.mark.slow
def test_each_shot_of_a_split_video_gets_its_own_masks(workspace):
    folder = workspace(paint={"mask_method": "motion"})
    add_mp4(folder.videos, "clip", np.concatenate([FRAMES[:6], 255 - FRAMES[:6, ::-1] // 3]))
    (folder.videos / "clip.propagate").mkdir()
    Image.fromarray(MASKS[1, ::-2, ::2]).save(folder.videos / "clip.propagate" / "00007.png")
    folder.configure(methods=["quick"], overrides={"quick": {"features": None}}, frames={"on_cut": "split"})
    output = folder.finished().output
    assert "nothing is propagated" not in output
    first, second = (folder.results / f"clip-shot0{k}" / "propagate" / "quick" for k in (1, 2))
    assert not np.array(Image.open(first / "00005.png")).any()
    assert overlap(np.array(Image.open(second / "00009.png")) == 3, MASKS[3, ::-1] == 3) > 0.7
