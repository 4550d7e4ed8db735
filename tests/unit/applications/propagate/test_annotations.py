"""Masks and paint as people save them. A grid reads the same objects as ``propagate``."""

import cv2
import numpy as np
import pytest
from PIL import Image

from everypoint.applications.propagate.annotations import PALETTE, read_annotations
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.sidecars import read_mask
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from tests.unit.supervision.long_tracks import made

META = VideoMeta("clip", "clip", "", 25.0, 10, *made.SIZE, *made.SIZE, start=4, stride=2)
TWO = np.zeros(made.SIZE, np.uint8)
TWO[7:33, 9:41], TWO[41:57, 47:81] = 1, 2
ONE = np.uint8(TWO > 0)
THIN = TWO.copy()
THIN[60:62, 5:40], THIN[7:33, 41] = 3, 4
OUTLINED = np.where(cv2.dilate(TWO, np.ones((5, 5))) > TWO, np.uint8(255), TWO)
CELLS = np.arange(1, 385).reshape(16, 24).repeat(4, 0).repeat(4, 1)
COLOURS = np.uint8([[0, 0, 0], [9, 200, 30], [250, 20, 20], [251, 0, 0], [252, 252, 0]])
PHOTO = made.images()[0]


def paletted(indices, palette=PALETTE):
    image = Image.fromarray(indices)
    image.putpalette(np.uint8(palette).tobytes())
    return image


def tiff(numbers, **options):
    return lambda path: pytest.importorskip("tifffile").imwrite(path, numbers, **options)


def plotted(numbers):
    return lambda path: pytest.importorskip("matplotlib.image").imsave(path, numbers)


def ids(*numbers, dtype=np.int32):
    return np.array([0, *numbers], dtype)[TWO]


def soft(image):
    return cv2.GaussianBlur(image, (0, 0), 0.7)


SAVED = {  # the file, and its labels
    "palette.png": (paletted(TWO), TWO),
    "palette.tif": (paletted(TWO), TWO),
    "palette-in-any-order.png": (paletted(1 - ONE, [[255] * 3, [0] * 3]), ONE),
    "numbers.png": (TWO, TWO),
    "davis-colours.png": (PALETTE[TWO], TWO),
    "own-colours.png": (COLOURS[TWO], TWO),
    "colours-on-white.png": (np.uint8([[255] * 3, *COLOURS[1:]])[TWO], TWO),
    "opaque-alpha.png": (Image.fromarray(255 * ONE).convert("RGBA"), ONE),
    "one-bit.png": (ONE > 0, ONE),
    "one-bit.tif": (tiff(ONE > 0), ONE),
    "white-16-bits.png": (65535 * ONE.astype(np.uint16), ONE),
    "thin.png": (THIN, THIN),
    "thin-colours.png": (COLOURS[THIN], THIN),
    "cellpose.png": (ids(7, 300, dtype=np.uint16), ids(7, 300)),
    "cellpose.tif": (tiff(ids(300, 301, dtype=np.uint16)), ids(300, 301)),
    "cellpose-32-bits.tif": (tiff(ids(5, 70000, dtype=np.uint32)), ids(5, 70000)),
    "stardist.tif": (tiff(CELLS.astype(np.int32)), CELLS),
    "napari.tif": (tiff(CELLS.astype(np.int64), compression="zlib"), CELLS),
    "255-cells.png": (np.uint8(CELLS * (CELLS < 256)), CELLS * (CELLS < 256)),
    "imagej-32-bits.tif": (tiff(ids(3, 300, dtype=np.float32), imagej=True, byteorder=">"), ids(3, 300)),
    "probabilities.tif": (tiff(np.float32(0.1 + 0.8 * ONE)), ONE),
    "voc-void.png": (paletted(2 * OUTLINED | OUTLINED // 255), 2 * TWO),
    "voc-void-in-grey.png": (OUTLINED, TWO),
    "voc-void-in-colours.png": (PALETTE[OUTLINED], TWO),
    "imagej-inverting.tif": (tiff(255 * ONE, photometric="miniswhite", byteorder=">"), ONE),
    "imagej-inverting.png": (paletted(255 * ONE, np.arange(255, -1, -1).repeat(3)), ONE),
    "matplotlib.png": (plotted(ONE), ONE),
    "cut-out-on-black.png": (np.maximum(PHOTO, 1) * ONE[..., None], ONE),
    "cut-out.png": (np.dstack([PHOTO * (PHOTO[..., :1] > 100), 255 * ONE]), ONE),
    "black-brush.png": (np.dstack([0 * PHOTO, 255 * ONE]), ONE),
    "faint-brush.png": (np.dstack([COLOURS[ONE], 102 * ONE]), ONE),
    "faint-and-full-brush.png": (np.dstack([COLOURS[TWO], ids(102, 255, dtype=np.uint8)]), TWO),
}
BLURRED = {  # these may differ in a few pixels at edges
    "soft-edges.png": (soft(255 * ONE), ONE),
    "soft-colours.png": (soft(COLOURS[TWO]), TWO),
    "soft-greys.png": (soft(ids(100, 255, dtype=np.uint8)), TWO),
    "feathered.png": (cv2.GaussianBlur(255 * ONE, (0, 0), 2), ONE),
    "white.jpg": (255 * ONE, ONE),
    "white.webp": (255 * ONE, ONE),
    "davis-colours.jpg": (PALETTE[2 * TWO], 2 * TWO),
    "davis-colours.webp": (PALETTE[TWO], TWO),
    "matplotlib.jpg": (plotted(ONE), ONE),
    "matplotlib.webp": (plotted(ONE), ONE),
    "matplotlib-large-object.jpg": (plotted(1 - ONE), 1 - ONE),
}


@pytest.mark.parametrize("name", SAVED | BLURRED)
def test_every_way_to_save_a_mask_gives_its_objects(name, tmp_path):
    image, expected = (SAVED | BLURRED)[name]
    image = Image.fromarray(image) if isinstance(image, np.ndarray) else image
    (image if callable(image) else image.save)(path := tmp_path / name)
    found = read_annotations({3: path}, META, mask=True).images[3]
    assert np.array_equal(np.unique(found), np.unique(expected))
    assert (found != expected).sum() <= (40 if name in BLURRED else 0)  # of 216 along the edges
    assert np.array_equal(
        read_mask(Entry("clip", "video", path.with_name("clip.mp4"), mask=path), 0, made.SIZE), found > 0
    )


def test_transparency_means_paint():
    layer = np.dstack([0 * PHOTO, 255 * ONE])
    assert np.array_equal(read_annotations({0: layer}, META).images[0], layer)
    assert not read_annotations({0: np.dstack([COLOURS[TWO], 255 + 0 * ONE])}, META).paint


def test_a_colour_is_the_same_object_in_all_frames(tmp_path):
    found = read_annotations({0: COLOURS[TWO], 5: COLOURS[TWO * (TWO == 2)]}, META).images
    assert np.array_equal(found[5], TWO * (TWO == 2))
    for t, quality in enumerate((60, 95)):
        Image.fromarray(COLOURS[ONE] + np.uint8(3 * t) * ONE[..., None]).save(tmp_path / f"{t}.jpg", quality=quality)
    found = read_annotations({t: tmp_path / f"{t}.jpg" for t in (0, 1)}, META).images
    assert found[0].max() == found[1].max() == 1


def test_images_of_the_same_shape_are_scaled_with_a_warning(caplog):
    twice = TWO.repeat(2, 0).repeat(2, 1)
    twice[120, 10:80] = 3  # between the video's pixel centres
    found = read_annotations({0: twice, 1: CELLS[::2, ::2]}, META).images
    assert np.array_equal(found[0][:60], TWO[:60])
    assert (found[0][60, 5:40] == 3).all()
    assert np.array_equal(found[1], CELLS)
    assert "has 48x32 pixels, and the video 96x64; it is scaled" in caplog.text
    paint = read_annotations({0: np.dstack([COLOURS[ONE], 255 * ONE])[::2, ::2].copy()}, META).images[0]
    assert np.abs(paint[paint[..., 3] > 60, :3] - COLOURS[1].astype(int)).max() < 5  # no dark fringe
    assert paint.shape == (64, 96, 4)


def test_black_on_white_gets_a_warning(caplog):
    read_annotations({0: 255 - 255 * ONE}, META)
    assert "surrounds the frame; if you mean the rest, invert it" in caplog.text


@pytest.mark.parametrize("photo", [PHOTO, cv2.blur(PHOTO, (15, 15)) // 4 + 40 * ONE[..., None] - 20])
def test_a_compressed_frame_is_no_mask_even_if_it_is_dark_and_smooth(photo, tmp_path):
    Image.fromarray(photo).save(tmp_path / "frame.jpg")
    with pytest.raises(InputError, match="neither paint nor a mask"):
        read_annotations({0: tmp_path / "frame.jpg"}, META)


@pytest.mark.parametrize(
    ("pictures", "sentence"),
    [
        ({0: TWO[:, ::2]}, "has 48x64 pixels, and the video 96x64: their shapes differ"),
        ({0: PHOTO}, "neither paint nor a mask: it has no transparency"),
        ({0: np.pad(PHOTO[8:-8], ((8, 8), (0, 0), (0, 0)))}, "neither paint nor a mask"),
        ({0: PHOTO[..., 1]}, "neither paint nor a mask"),
        ({10: TWO}, "clip has no frame 10"),
        ({-1: TWO}, "clip has no frame -1"),
        ({0: 0 * TWO}, "the mask has 0 objects"),
        ({t: np.arange(TWO.size).reshape(TWO.shape) + t * TWO.size for t in range(4)}, "1 to 20000 can be propagated"),
        ({0: TWO.astype(np.int64) << 40}, "ids can go up to"),
        ({0: TWO, 1: np.dstack([TWO] * 4)}, "masks and paint cannot be propagated together"),
        ({0: TWO[0]}, r"is uint8 \[96\]"),
    ],
)
def test_what_does_not_fit_gets_one_sentence(pictures, sentence):
    with pytest.raises(InputError, match=sentence):
        read_annotations(pictures, META)
