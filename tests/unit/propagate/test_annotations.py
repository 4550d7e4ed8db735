"""Masks and paint as people save them."""

from __future__ import annotations

from types import SimpleNamespace

import cv2
import numpy as np
import pytest
from PIL import Image

from everypoint.errors import InputError
from everypoint.propagate.annotations import PALETTE, numbered, read_annotations
from tests.unit.motion.inputs.long_tracks import made

META = SimpleNamespace(name="clip", frames=10, start=4, stride=2, original_size=made.SIZE)
TWO = np.zeros(made.SIZE, np.uint8)
TWO[8:32, 8:40], TWO[40:56, 48:80] = 1, 2
ONE = np.uint8(TWO > 0)


def paletted(indices):
    image = Image.fromarray(indices)
    image.putpalette(PALETTE.tobytes())
    return image


def test_the_palette_is_that_of_davis():
    assert PALETTE[[0, 1, 2, 3, 4, 8]].tolist() == [
        [0, 0, 0], [128, 0, 0], [0, 128, 0], [128, 128, 0], [0, 0, 128], [64, 0, 0]
    ]  # fmt: skip


SAVED = {
    "palette.png": (paletted(TWO), TWO),
    "numbers.png": (Image.fromarray(TWO), TWO),
    "sixteen-bits.tif": (Image.fromarray(TWO.astype(np.uint16)), TWO),
    "davis-colours.png": (Image.fromarray(PALETTE[TWO]), TWO),
    "own-colours.png": (Image.fromarray(np.uint8([[0, 0, 0], [9, 200, 30], [250, 20, 20]])[TWO]), TWO),
    "opaque-alpha.png": (Image.fromarray(255 * ONE).convert("RGBA"), ONE),
    "one-bit.png": (Image.fromarray(ONE > 0), ONE),
    "soft-edges.png": (Image.fromarray(cv2.GaussianBlur(255 * ONE, (3, 3), 0.5)), ONE),
    "white.jpg": (Image.fromarray(255 * ONE), ONE),
}


@pytest.mark.parametrize("name", SAVED)
def test_every_way_to_save_a_mask_gives_its_objects(name, tmp_path):
    image, expected = SAVED[name]
    image.save(tmp_path / name)
    found = read_annotations({3: tmp_path / name}, META)
    assert not found.paint
    assert np.array_equal(found.images[3], expected)


def test_transparency_means_paint_unless_a_mask_is_asked_for(tmp_path):
    layer = np.dstack([0 * ONE] * 3 + [255 * ONE])
    Image.fromarray(layer).save(tmp_path / "black.png")
    assert np.array_equal(read_annotations({0: tmp_path / "black.png"}, META).images[0], layer)
    assert np.array_equal(read_annotations({0: tmp_path / "black.png"}, META, mask=True).images[0], ONE)


def test_a_colour_is_the_same_object_in_all_frames():
    colours = np.uint8([[0, 0, 0], [9, 200, 30], [250, 20, 20]])
    found = read_annotations({0: colours[TWO], 5: colours[TWO * (TWO == 2)]}, META).images
    assert np.array_equal(found[5], TWO * (TWO == 2))


@pytest.mark.parametrize(
    ("pictures", "sentence"),
    [
        ({0: TWO[::2, ::2]}, "has 48x32 pixels, and the video 96x64"),
        ({0: made.images()[0]}, "neither paint nor a mask: it has no transparency"),
        ({10: TWO}, "clip has no frame 10"),
        ({-1: TWO}, "clip has no frame -1"),
        ({0: 0 * TWO}, "the mask has 0 objects"),
        ({0: np.arange(TWO.size).reshape(TWO.shape)}, "1 to 32 can be propagated"),
        ({0: TWO, 1: np.dstack([TWO] * 4)}, "masks and paint cannot be propagated together"),
        ({0: np.float32(TWO)}, "is float32"),
    ],
)
def test_what_does_not_fit_gets_one_sentence(pictures, sentence):
    with pytest.raises(InputError, match=sentence):
        read_annotations(pictures, META)


def test_names_count_the_frames_of_the_source(tmp_path):
    for name in ("00004.png", "shot2_frame_10.PNG"):
        paletted(TWO).save(tmp_path / name)
    assert {t: path.name for t, path in numbered(tmp_path, META).items()} == {0: "00004.png", 3: "shot2_frame_10.PNG"}
    paletted(TWO).save(tmp_path / "5.png")
    with pytest.raises(InputError, match="no frame 5: those from 4 to 22 in steps of 2"):
        numbered(tmp_path, META)
