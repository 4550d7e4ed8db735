"""A mask belongs to the frame of its name, for a grid as for ``propagate``."""

from dataclasses import replace

import numpy as np
import pytest
from PIL import Image

from everypoint.applications.propagate.annotations import by_name, in_use
from everypoint.data.video.sidecars import read_mask
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.writing.encode import write_mp4
from everypoint.errors import InputError
from tests.unit.data.video.test_sidecars import META as USING_2_5_8

META = replace(USING_2_5_8, start=0, stride=1, frames=4)
FROM_1 = ["00001", "00002", "00003", "00004"]


@pytest.fixture(scope="module")
def video(tmp_path_factory):
    write_mp4(path := tmp_path_factory.mktemp("video") / "v.mp4", np.zeros((4, 16, 16, 3), np.uint8), 25)
    return Entry("v", "video", path)


def saved(folder, stems):
    """Image k has k + 1 white pixels."""
    folder.mkdir()
    for k, stem in enumerate(stems):
        Image.fromarray(np.arange(8)[None] <= k).save(folder / f"{stem}.png")
    return folder


@pytest.mark.slow
@pytest.mark.parametrize(
    ("frames", "masks", "expected"),
    [
        (FROM_1, ["00001", "00003"], [0, 2]),
        (["shot.1001", "shot.1002", "shot.1003", "shot.1004"], ["matte.1002"], [1]),
        (["00000", "00005", "00010", "00015"], ["5", "15"], [1, 3]),
        (["t1_c0", "t2_c0", "t3_c0", "t4_c0"], ["t3_c0_cp_masks"], [2]),
        (["t1_c0", "t2_c0", "t3_c0", "t4_c0"], ["mask2"], [1]),
        (["a", "b", "c", "d"], ["c"], [2]),
        (FROM_1, ["00000", "00001", "00002", "00003"], [0, 1, 2, 3]),  # one per frame
        (None, ["00002", "00003"], [2, 3]),
        (None, ["00000", "shot2_frame_3"], [0, 3]),
        (None, ["00001", "00002", "00003"], [1, 2, 3]),
        (None, FROM_1, [0, 1, 2, 3]),  # one per frame, as ffmpeg numbers them
        (None, ["a", "b", "c", "d"], [0, 1, 2, 3]),
    ],
)
def test_a_mask_belongs_to_the_frame_of_its_name(frames, masks, expected, video, tmp_path):
    entry = Entry("v", "images", saved(tmp_path / "v", frames)) if frames else video
    entry = replace(entry, mask=saved(tmp_path / "masks", masks))
    of_grid = {t: mask.sum() - 1 for t in range(4) if (mask := read_mask(entry, t, (1, 8))) is not None}
    assert of_grid == {t: k for k, t in enumerate(expected)}
    found = by_name([entry.mask], META, entry)
    assert {t: file.stem for t, file in found.items()} == dict(zip(expected, masks, strict=True))


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("name", "frame"), [("00005", 1), ("8", 2), ("mask_0008", 2), ("frame5", 1), ("mask5", 0)])
def test_a_single_image_may_name_its_frame(name, frame, tmp_path):
    assert list(in_use(by_name([tmp_path / f"{name}.png"], USING_2_5_8, None), USING_2_5_8)) == [frame]


def test_masks_that_fit_no_frame_in_use_are_named(tmp_path, caplog):
    entry = Entry("v", "images", saved(tmp_path / "v", FROM_1), mask=saved(tmp_path / "masks", ["00001", "00009"]))
    with pytest.raises(InputError, match=r"00009.png names no frame of v.*such as 00001.png"):
        by_name([entry.mask], META, entry)
    assert read_mask(entry, 0, (1, 8)).any()
    assert "skipped masks that name no frame: 00009.png" in caplog.text
    with pytest.raises(InputError, match=r"1.png and m1.png name the same frame"):
        by_name([tmp_path / "1.png", tmp_path / "m1.png"], META, entry)
    with pytest.raises(InputError, match="no frame 3: those from 2 to 8 in steps of 3"):
        in_use({3: tmp_path / "3.png"}, USING_2_5_8)
    assert list(in_use({3: tmp_path / "3.png", 5: tmp_path / "5.png"}, USING_2_5_8)) == [1]
    assert "skipped 3.png" in caplog.text
