"""Masks as people have them are used or skipped with a true note, and never tracked."""

import cv2
import numpy as np
import pytest

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.sources.discover import discover, only_entry
from everypoint.data.video.sources.source_files import whole_content
from everypoint.data.video.writing.encode import write_mp4
from everypoint.errors import InputError
from everypoint.pipeline.clip.queries import masks_of
from everypoint.pipeline.stages.framework.video import files_beside

pytestmark = pytest.mark.slow_repeats
COUNT = 4
WALL = cv2.resize(np.random.default_rng(0).integers(0, 256, (16, 26, 3), np.uint8), (104, 64))
FRAMES = np.stack([WALL[:, 2 * t : 2 * t + 96] for t in range(COUNT)])
LEFT, RIGHT = np.zeros((2, COUNT, 64, 96), np.uint8)
for t in range(COUNT):
    LEFT[t, 8:32, 8 + 4 * t : 32 + 4 * t] = RIGHT[t, 32:56, 64 - 4 * t : 88 - 4 * t] = 255
BOTH = LEFT | RIGHT


def save(root, files):
    """Write sequences by name. A name with ``{}`` is one file per frame."""
    for name, images in files.items():
        for path, content in {
            root / name.format(t): images[t] if "{" in name else images for t in range(len(images))
        }.items():
            path.parent.mkdir(parents=True, exist_ok=True)
            if path.suffix == ".mp4":
                write_mp4(path, content if content.ndim == 4 else content[..., None].repeat(3, -1), 25.0)
            else:
                {".npy": np.save, ".npz": np.savez}.get(path.suffix, cv2.imwrite)(path, content)
    return root


def opened(entry, **options):
    frames, meta = read_frames(entry, FramesOptions(on_cut="ignore", **options))
    return frames, masks_of(entry.mask, entry, meta)


@pytest.mark.parametrize(
    ("frames", "masks"),
    [
        (
            "walk/frame_{:04}.png",
            {"walk/dynamic_mask_{}.png": BOTH, "walk/enlarged_dynamic_mask_{}.png": 255 + 0 * BOTH},
        ),
        ("walk/{:04}.jpg", {"walk/dynamic_mask_{:04}.png": BOTH}),
        ("walk/{:04}.jpg", {"walk/{:04}_mask.jpg": BOTH}),
        ("walk/{:04}.png", {"walk/{:04}.mask.png": BOTH // 255}),
        ("walk/{:04}.png", {"walk/{:04}_mask_1.png": LEFT, "walk/{:04}_mask_2.png": RIGHT}),
        ("walk/{:04}.png", {"walk/masks/{:04}.png": BOTH}),
        ("walk/images/{:05}.png", {"walk/dynamic_masks/{}.png": BOTH, "walk/static_masks/{}.png": ~BOTH}),
        (
            "JPEGImages_24fps/a/{:05}.jpg",
            {"Annotations_6fps/a/000/{:05}.png": LEFT, "Annotations_6fps/a/001/{:05}.png": RIGHT},
        ),
        ("walk/{}.png", {"walk.mask/cat/{}.png": LEFT, "walk.mask/dog/{}.png": RIGHT}),
        ("walk/{}.png", {"walk.mask/{:05}.npy": BOTH // 255}),
        ("walk/rgb/{}.png", {"walk/masks/{}.npz": np.stack([LEFT, RIGHT], 1) > 0}),
        ("walk/{}.png", {"walk.mask.npy": BOTH > 0}),
        ("walk/{}.png", {"walk_masks.npz": np.stack([LEFT, RIGHT], 1)}),
        ("walk.mp4", {"walk.mask/mask_{:04}_obj_1.png": LEFT, "walk.mask/mask_{:04}_obj_2.png": RIGHT}),
        ("walk.mp4", {"walk.mask/id_1_mask_{}.png": LEFT, "walk.mask/id_2_mask_{}.png": RIGHT}),
        ("walk.mp4", {"walk.mask/cam1_mask_{}.png": BOTH}),
        ("walk.mp4", {"walk.mask.mp4": BOTH}),
        ("walk.mp4", {"walk_mask.mp4": BOTH}),
        ("videos/walk.mp4", {"masks/walk.mp4": BOTH}),
    ],
    ids=lambda value: value if isinstance(value, str) else next(iter(value)),
)
def test_masks_are_used(tmp_path, frames, masks):
    (entry,) = discover(save(tmp_path, {frames: FRAMES} | masks))
    found, mask_of = opened(entry, start=1)
    assert len(found) == COUNT - 1
    assert np.mean([mask_of(t) for t in range(COUNT - 1)] != (BOTH[1:] > 0)) < 0.002  # compression may round corners
    assert only_entry(entry.path).mask == entry.mask


@pytest.mark.parametrize(
    ("frames", "masks"),
    [
        ("walk/{:04}.jpg", {"walk/{:04}.png": BOTH}),
        ("walk/{:04}.jpg", {"walk/a_{:04}.png": BOTH}),
        ("walk/{:04}.jpg", {"walk/{:04}_mask.png": BOTH[:1]}),
        ("walk/{:04}.jpg", {"walk/dynamic_mask_{}.png": 0 * BOTH}),
        ("walk/rgb/{}.png", {"walk/output/{}.png": BOTH}),
        ("walk/rgb/{}.png", {"walk/sam/cat/{}.png": BOTH[..., None] * np.uint8([1, 0, 1])}),
        ("walk/rgb/{}.png", {"walk/sky_masks/{}.png": 0 * BOTH}),
        ("walk/{}.png", {"walk_fg/{}.png": BOTH}),
        ("walk/{}.png", {"segmentation/{}.png": BOTH // 255}),
        ("walk.mp4", {"alpha_matte.mp4": BOTH}),
    ],
    ids=lambda value: value if isinstance(value, str) else next(iter(value)),
)
def test_other_masks_are_skipped_with_a_note(tmp_path, caplog, frames, masks):
    (entry,) = discover(save(tmp_path, {frames: FRAMES} | masks))
    assert (entry.mask, len(opened(entry)[0])) == (None, COUNT)
    assert "skipped, because they look like masks" in caplog.text


@pytest.mark.parametrize(
    "other",
    [
        {"balls/{}.png": BOTH},
        {"walk_masked/{}.png": FRAMES[::-1]},
        {"walk_mask.mp4": FRAMES[::-1]},
        {"face_masks/{}.png": FRAMES[::-1]},
    ],
    ids=lambda value: next(iter(value)),
)
def test_videos_that_resemble_masks_in_one_way_stay_videos(tmp_path, other):
    assert [entry.mask for entry in discover(save(tmp_path, {"walk/{}.png": FRAMES} | other))] == [None, None]


@pytest.mark.parametrize("frames", ["walk.mp4", "walk/{:05}.png"])
@pytest.mark.parametrize("name", ["00003_mask_", "mask_00003_obj_"])
def test_the_objects_of_a_single_frame_stay_in_it(tmp_path, frames, name):
    masks = {f"walk.mask/{name}1.png": LEFT[3], f"walk.mask/{name}2.png": RIGHT[3]}
    _, mask_of = opened(only_entry(save(tmp_path, {frames: FRAMES} | masks)))
    assert [mask_of(t).any() for t in range(COUNT)] == [False, False, False, True]
    assert np.array_equal(mask_of(3), BOTH[3] > 0)


def test_masks_among_the_frames_are_no_part_of_them(tmp_path):
    root = save(tmp_path, {"walk/frame_{}.png": FRAMES, "walk/dynamic_mask_{}.png": LEFT})
    (root / "walk.queries.csv").touch()
    entry = only_entry(root / "walk/frame_0.png")
    assert (entry.path, entry.queries) == (root / "walk", root / "walk.queries.csv")
    before = whole_content(entry)
    assert whole_content(only_entry(save(root, {"walk/dynamic_mask_{}.png": RIGHT}))) == before


def test_a_result_depends_on_the_folder_of_each_object(tmp_path):
    entry = only_entry(save(tmp_path, {"walk/{}.png": FRAMES, "walk.mask/cat/{}.png": LEFT}))
    assert tmp_path / "walk.mask/cat" in files_beside(entry).values()


def test_masks_that_cannot_be_used_name_the_cause(tmp_path):
    with pytest.raises(InputError, match="walk.mask.npy has 3 masks for 4 frames"):
        opened(only_entry(save(tmp_path, {"walk/{}.png": FRAMES, "walk.mask.npy": BOTH[1:]})))
    (tmp_path / "walk.mask").mkdir()
    with pytest.raises(InputError, match="the folder walk.mask has no masks"):
        opened(only_entry(tmp_path / "walk"))
