"""The rendered data set in PointOdyssey's layout says of itself what its pictures show."""

import cv2
import numpy as np
import pytest

from everypoint.base.artifacts import atomic
from everypoint.data.scenes import odyssey
from everypoint.data.scenes.presets import preset
from everypoint.data.scenes.truth import ground_truth, sample_points

pytestmark = pytest.mark.slow

SIZE, FRAMES, POINTS = (48, 64), 5, 40


@pytest.fixture(scope="module")
def sequence(tmp_path_factory):
    folder = tmp_path_factory.mktemp("odyssey") / "occluder"
    scene = preset("occluder", SIZE, FRAMES, 3)
    odyssey.write_sequence(folder, scene, POINTS, seed=3)
    return folder, scene


def test_every_file_of_the_layout_is_there(sequence):
    folder, _ = sequence
    for kind, name, dtype, channels in (
        ("rgbs", "rgb_%05d.jpg", np.uint8, 3),
        ("masks", "mask_%05d.png", np.uint8, 1),
    ):
        assert sorted(path.name for path in (folder / kind).iterdir()) == [name % t for t in range(FRAMES)]
        image = cv2.imread(str(folder / kind / (name % 0)), cv2.IMREAD_UNCHANGED)
        assert image.dtype == dtype
        assert image.shape == (SIZE if channels == 1 else (*SIZE, 3))
    assert set(atomic.load_npz(folder / "anno.npz")) == {"trajs_2d", "visibs", "valids"}


def test_each_object_has_its_own_grey_in_the_masks(sequence):
    mask = cv2.imread(str(sequence[0] / "masks" / "mask_00002.png"), cv2.IMREAD_UNCHANGED)
    assert set(np.unique(mask)) == {86, 170, 255}


def test_tracks_are_the_scenes_truth_in_index_pixels(sequence):
    folder, scene = sequence
    arrays = atomic.load_npz(folder / "anno.npz")
    tracks, visible = ground_truth(scene, sample_points(scene, POINTS, 3))
    np.testing.assert_allclose(arrays["trajs_2d"], tracks - 0.5, atol=1e-3)
    np.testing.assert_array_equal(arrays["visibs"], visible)
    assert arrays["valids"].all()
    assert 0 < visible.mean() < 1


def test_the_old_layout_says_the_same_in_one_array(sequence):
    scene = sequence[1]
    new, old = odyssey.annotations(scene, POINTS, 3), odyssey.annotations(scene, POINTS, 3, "v1.0")
    assert "visibs" not in old
    np.testing.assert_array_equal(old["visibilities"] == 1, new["visibs"])
    np.testing.assert_array_equal(old["visibilities"] < 2, new["valids"])
    np.testing.assert_array_equal(old["trajs_2d"], new["trajs_2d"])


@pytest.mark.parametrize(
    ("sequences", "train", "val", "test"), [(1, 1, 0, 0), (2, 2, 0, 0), (3, 1, 1, 1), (6, 4, 1, 1), (12, 8, 2, 2)]
)
def test_splits(sequences, train, val, test):
    splits = odyssey._splits(sequences)
    assert [splits.count(name) for name in odyssey.SPLITS] == [train, val, test]


def test_equal_arguments_give_equal_files(tmp_path):
    for name in ("one", "two"):
        written = odyssey.write_odyssey(tmp_path / name, 1, 2, (16, 24), points=4, seed=5)
    assert written == {"train": ["two_planes_00"], "val": [], "test": []}
    files = {path.relative_to(tmp_path / "one") for path in (tmp_path / "one").rglob("*") if path.is_file()}
    assert len(files) == 2 * 2 + 1
    for file in files:
        assert (tmp_path / "one" / file).read_bytes() == (tmp_path / "two" / file).read_bytes()
