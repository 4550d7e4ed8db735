"""STMaps, read by OpenEXR's own library and applied as a compositor does."""

import sys

import numpy as np
import OpenEXR
import pytest

from everypoint.applications.exports.stmap import save_exr, save_stmaps, stmap
from everypoint.base.artifacts.stored_dense import Dense
from everypoint.errors import MissingPackageError
from everypoint.geometry import inverted

SIZE = (4, 6)


def centres(shift: tuple[float, float] = (0, 0)) -> np.ndarray:
    """The raster position of every pixel, moved by ``shift`` (x, y), [4, 6, 2]."""
    return np.dstack(np.meshgrid(np.arange(6) + 0.5, np.arange(4) + 0.5)) + shift


def warped(picture: np.ndarray, mapped: np.ndarray) -> np.ndarray:
    """What a compositor shows: it counts rows from the lower edge, and its pixels' centres lie at 0.5."""
    upwards = picture[::-1]
    height, width = picture.shape
    columns, rows = (np.floor(mapped[..., k] * side).astype(int) for k, side in enumerate((width, height)))
    return upwards[rows.clip(0, height - 1), columns.clip(0, width - 1)]


def test_the_corners():
    found = stmap(centres(), np.ones(SIZE, bool), SIZE)
    np.testing.assert_allclose(found[0, 0], [0.5 / 6, 3.5 / 4, 1])  # the upper left pixel
    np.testing.assert_allclose(found[3, 5], [5.5 / 6, 0.5 / 4, 1])


def test_a_warp_takes_each_pixel_from_where_it_went():
    """Everything moves two pixels to the right and one down. Maps bring the second picture back, or the first along."""
    before = np.arange(1.0, 25).reshape(SIZE)
    after = np.zeros(SIZE)
    after[1:, 2:] = before[:-1, :-2]
    there, visible = centres((2, 1)), np.pad(np.ones((3, 4), bool), ((0, 1), (0, 2)))
    back = warped(after, stmap(there, visible, SIZE))
    np.testing.assert_array_equal(back[visible], before[visible])
    along = stmap(*inverted(there, visible), SIZE)
    np.testing.assert_array_equal(np.where(along[..., 2] > 0, warped(before, along), 0), after)


def test_the_way_back_of_a_smooth_motion():
    """A turn by 10 degrees with a zoom of 20 %, whose inverse is known."""
    size, angle = (60, 80), np.radians(10)
    turn = 1.2 * np.array([[np.cos(angle), -np.sin(angle)], [np.sin(angle), np.cos(angle)]])
    own = np.dstack(np.meshgrid(np.arange(80) + 0.5, np.arange(60) + 0.5))
    there = (own - 30) @ turn.T + 30
    found, known = inverted(there, np.ones(size, bool))
    expected = (own - 30) @ np.linalg.inv(turn).T + 30
    inside = ((expected > 1) & (expected < (79, 59))).all(axis=-1)
    assert known[inside].all()
    assert np.linalg.norm(found - expected, axis=-1)[inside].max() < 0.2  # px: a quarter of the way of at most 0.7


def test_a_folder_has_a_map_per_frame(tmp_path):
    """The second frame is the first, moved by 3 px; its left edge comes from nowhere."""
    displacements = np.zeros((2, 8, 12, 2), np.float32)
    displacements[1, ..., 0] = 3
    dense = Dense.of(0, (8, 12), displacements, np.ones((2, 8, 12), bool), {"stride": 2})
    for stabilise, first in ((False, 0.5 - 3), (True, 0.5 + 3)):
        save_stmaps(tmp_path / "maps", dense, first=1001, stabilise=stabilise)
        assert {path.name for path in (tmp_path / "maps").glob("*.exr")} == {"stmap.1001.exr", "stmap.1003.exr"}
        with OpenEXR.File(str(tmp_path / "maps" / "stmap.1003.exr")) as file:
            red, _, blue = np.moveaxis(file.channels()["RGB"].pixels, -1, 0)
        known = blue > 0
        assert known.tolist() == [[stabilise or column >= 3 for column in range(12)]] * 8
        np.testing.assert_allclose(12 * red[known], np.broadcast_to(first + np.arange(12), (8, 12))[known], atol=1e-3)


def test_a_file_holds_the_map_without_loss(tmp_path):
    visible = np.arange(24).reshape(SIZE) % 3 > 0
    image = stmap(centres((0.25, -7)), visible, (1080, 1920))
    save_exr(tmp_path / "map.exr", image)
    with OpenEXR.File(str(tmp_path / "map.exr")) as file:
        np.testing.assert_array_equal(file.channels()["RGB"].pixels, image)
    assert [path.name for path in tmp_path.iterdir()] == ["map.exr"]


def test_without_the_package_the_error_says_how_to_install_it(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "OpenEXR", None)
    with pytest.raises(MissingPackageError, match="an STMap needs the package OpenEXR: .*pip install OpenEXR"):
        save_exr(tmp_path / "map.exr", np.zeros((2, 2, 3)))
