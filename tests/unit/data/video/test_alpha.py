"""Straight and premultiplied alpha are each read as what they are, in paint and in frames."""

import numpy as np
import pytest
import tifffile
from PIL import Image

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.masks import read_stored
from everypoint.data.video.sources.discover import only_entry

SOFT = np.full((4, 256, 4), (200, 120, 40, 0), np.uint8)
SOFT[..., 3] = np.arange(256)
KINDS = [(alpha, dtype) for alpha in ("unassalpha", "assocalpha", "unspecified") for dtype in ("u1", "<u2", ">u2")]


def over_black(image):
    return image[..., :-1] * (image[..., -1:] / 255)


def write_tiff(path, image, alpha, dtype, **options):
    if alpha == "assocalpha":
        image = np.concatenate([over_black(image), image[..., -1:]], -1)
    stored = np.rint(image * (np.iinfo(dtype).max / 255)).astype(dtype)
    photometric = "rgb" if image.shape[-1] == 4 else "minisblack"
    tifffile.imwrite(path, stored, photometric=photometric, extrasamples=[alpha], **options)
    return path


@pytest.mark.parametrize("alpha, dtype", KINDS)
def test_soft_paint_in_a_tiff_keeps_its_colour(alpha, dtype, tmp_path):
    paint = read_stored(write_tiff(tmp_path / "a.tif", SOFT, alpha, dtype)).pixels
    assert np.array_equal(paint[..., 3], SOFT[..., 3])
    assert abs(over_black(paint) - over_black(SOFT)).max() <= 1  # rounding


@pytest.mark.slow_repeats
@pytest.mark.parametrize("suffix", [".png", ".webp", ".tif"])
@pytest.mark.parametrize("mode", ["RGBA", "LA"])
def test_straight_alpha_is_exact_and_upright(suffix, mode, tmp_path):
    image = Image.fromarray(SOFT).convert(mode)
    exif = Image.Exif()
    exif[274] = 6  # shown turned clockwise
    image.save(path := tmp_path / f"a{suffix}", lossless=True, exact=True, exif=exif)
    assert np.array_equal(read_stored(path).pixels, np.rot90(np.array(image.convert("RGBA")), -1))


@pytest.mark.slow_repeats
@pytest.mark.parametrize("alpha, dtype", KINDS)
@pytest.mark.parametrize("kind", ["folder", "stack", "large stack"])
def test_frames_are_multiplied_by_alpha_once(alpha, dtype, kind, tmp_path):
    if kind == "folder":
        for t in range(3):
            path = write_tiff(tmp_path / f"{t}.tif", SOFT, alpha, dtype).parent
    else:
        path = write_tiff(tmp_path / "a.tif", np.stack([SOFT] * 3), alpha, dtype, bigtiff=kind == "large stack")
    frames, _ = read_frames(only_entry(path), FramesOptions(on_cut="ignore"))
    assert abs(frames - (SOFT[..., :3] * 1.0 if alpha == "unspecified" else over_black(SOFT))).max() <= 1
