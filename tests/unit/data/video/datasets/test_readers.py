"""Which clips the folder of a data set has, and which of their labels are known."""

import re
import shutil

import numpy as np
import pytest

from everypoint.data.video.datasets.registry import READERS, dataset_clips, reader_of, scored_labels
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from tests.fakes import dataset_folders as folders
from tests.fakes.dataset_folders import WRITERS, panning, wandering

SIZE = 96, 128
WITHOUT_TORCH = [name for name in WRITERS if name != "dynamic-replica"]
ALL = [*WITHOUT_TORCH, pytest.param("dynamic-replica", marks=pytest.mark.slow)]


def labels_of(root, frames=range(12), size=SIZE):
    (entry,) = dataset_clips(root)
    return scored_labels(reader_of(entry), entry, frames, size)


@pytest.mark.parametrize("name", ALL)
def test_the_root_a_split_and_a_sequence_give_only_the_colour_frames(name, tmp_path, monkeypatch):
    (entry,) = dataset_clips(WRITERS[name](tmp_path, panning()))
    assert reader_of(entry) is READERS[name]
    assert entry.path.name == READERS[name].frames
    assert dataset_clips(entry.path.parent.parent) == dataset_clips(entry.path.parent) == [entry]
    monkeypatch.chdir(entry.path.parent)
    assert dataset_clips(type(tmp_path)(".")) == [entry]


def test_a_users_own_annotations_have_no_reader(tmp_path):
    assert reader_of(Entry("rgbs", "images", tmp_path / "rgbs", annotations=tmp_path / "rgbs.annotations.npz")) is None


@pytest.mark.parametrize("name", ["pointodyssey", "crohd", "egopoints"])
def test_invalid_and_missing_labels_are_unknown_and_never_occluded(name, tmp_path):
    scene = panning()
    valid, visible = scene.valid.copy(), scene.visible.copy()
    valid[5], visible[10] = False, False
    labels = labels_of(WRITERS[name](tmp_path, scene._replace(valid=valid, visible=visible)))
    points, occluded = labels.annotations(SIZE)
    assert np.isnan(points[:, 5]).all()
    assert not occluded[:, 5].any()
    assert occluded[:, 10].all()
    assert np.isfinite(points[:, 0]).all()


@pytest.mark.parametrize("name", ALL)
def test_a_range_of_frames_gets_its_own_labels(name, tmp_path):
    scene = panning()
    labels = labels_of(WRITERS[name](tmp_path, scene), range(5, 12, 5))
    expected = scene.xy[[5, 10]] + 0.5 - READERS[name].pixel_centre
    np.testing.assert_allclose(labels.xy, expected, atol=1e-3)  # CroHD's text has three decimals


def test_the_first_release_of_pointodyssey_gives_the_same_labels(tmp_path):
    scene = wandering(SIZE, 12, 30)
    new = labels_of(folders.point_odyssey(tmp_path, scene))
    (tmp_path / "test/dance/anno.npz").unlink()
    visibilities = np.where(scene.valid, scene.visible & scene.inside, 2)
    np.savez(tmp_path / "test/dance/annotations.npz", trajs_2d=scene.xy, visibilities=visibilities)
    np.testing.assert_equal(vars(labels_of(tmp_path)), vars(new))


def test_all_exports_of_kubric_give_the_same_labels(tmp_path):
    scene, folder = wandering(SIZE, 12, 30), tmp_path / "0000"
    labels = labels_of(folders.kubric(tmp_path, scene))
    visible = scene.visible & scene.inside
    np.testing.assert_array_equal(labels.visible, visible[:, visible.any(0)])
    (folder / "0000_trajs_2d.npy").unlink()
    np.testing.assert_equal(vars(labels_of(tmp_path)), vars(labels))
    (folder / "0000.npy").unlink()
    arrays = {"point_xys": scene.xy, "point_visibs": scene.visible, "point_xys_valid": np.ones_like(scene.valid)}
    np.save(folder / "annot.npy", arrays)
    np.testing.assert_equal(vars(labels_of(tmp_path)), vars(labels))


def test_crohd_is_cut_into_overlapping_clips_and_dynamic_replica_to_300_frames(tmp_path):
    def ranges(sequence, frames, labels, count):
        for path in (sequence / labels, *(sequence / frames / f"{t + 1:06d}.jpg" for t in range(count))):
            path.parent.mkdir(parents=True, exist_ok=True)
            path.touch()
        return {entry.name: entry.listing[:2] for entry in dataset_clips(sequence)}

    clips = ranges(tmp_path / "HT21-02", "img1", "gt/gt.txt", 1100)  # the last 100 frames are too few for a clip
    assert clips == {"HT21-02_000000": (0, 1000), "HT21-02_000500": (500, 1100)}
    assert ranges(tmp_path / "a_source_left", "images", "trajectories/0.pth", 301) == {"a": (0, 300)}


def test_incomplete_sequences_are_skipped_by_name(tmp_path, caplog):
    for name in ("whole", "unlabelled", "frameless"):
        folders.point_odyssey(tmp_path, panning(), name)
    (tmp_path / "test/unlabelled/anno.npz").unlink()
    shutil.rmtree(tmp_path / "test/frameless/rgbs")
    assert [entry.name for entry in dataset_clips(tmp_path)] == ["whole"]
    assert "frameless, unlabelled" in caplog.text


@pytest.mark.parametrize("number", [0, 4])
def test_a_missing_image_would_shift_the_labels_and_is_refused(number, tmp_path):
    (folders.point_odyssey(tmp_path, panning()) / f"test/dance/rgbs/rgb_{number:05d}.jpg").unlink()
    with pytest.raises(InputError, match="lacks images"):
        labels_of(tmp_path, range(11))


def test_frames_after_the_last_label_are_unknown(tmp_path, caplog):
    labels = labels_of(folders.point_odyssey(tmp_path, panning()), range(14))
    assert labels.valid.any(1).tolist() == [True] * 12 + [False] * 2
    assert not labels.occluded.any()
    assert "the last 2 frames have no labels" in caplog.text


@pytest.mark.parametrize("content", [b"", b"not an array"])
@pytest.mark.parametrize("name", ALL)
def test_damaged_labels_are_named(name, content, tmp_path):
    (entry,) = dataset_clips(WRITERS[name](tmp_path, panning()))
    file = entry.annotations / "000003.pth" if entry.annotations.is_dir() else entry.annotations
    file.write_bytes(content)
    with pytest.raises(InputError, match=file.name):
        labels_of(tmp_path)


def test_sequences_of_kubric_are_found_in_groups_even_with_equal_names(tmp_path):
    for group, name in (("24", "0000"), ("24", "0001"), ("64", "0000")):
        folders.kubric(tmp_path / group, panning(frames=2), name)
    clips = dataset_clips(tmp_path)
    assert [clip.path.parent.relative_to(tmp_path).as_posix() for clip in clips] == ["24/0000", "24/0001", "64/0000"]
    assert len({clip.name for clip in clips}) == 3


def test_a_sequence_without_a_usable_track_has_no_labels_unless_it_is_too_short_for_the_protocol(tmp_path, caplog):
    scene = panning()
    root = folders.point_odyssey(tmp_path, scene._replace(visible=scene.visible & (np.arange(12) < 5)[:, None]))
    assert labels_of(root).count == 0
    assert "is not scored" in caplog.text
    assert labels_of(root, range(5)).count == 20


def renumber(folder, by):
    """Shift the numbers at the ends of the names in a folder."""
    files = {file: file.read_bytes() for file in folder.iterdir()}
    for file in files:
        file.unlink()
    for file, data in files.items():
        stem = re.sub(r"\d+$", lambda digits: f"{int(digits[0]) + by:0{len(digits[0])}d}", file.stem)
        file.with_stem(stem).write_bytes(data)


@pytest.mark.parametrize("name", ALL)
def test_a_complete_copy_may_count_in_another_way(name, tmp_path):
    (entry,) = dataset_clips(WRITERS[name](tmp_path, panning()))
    expected = labels_of(tmp_path)
    renumber(entry.path, -1 if READERS[name].first_image else 1)
    np.testing.assert_equal(vars(labels_of(tmp_path)), vars(expected))


@pytest.mark.parametrize("lost", [slice(1), slice(1, None, 2), slice(1, 10)])
@pytest.mark.parametrize("name", ALL)
def test_every_reader_notices_lost_images(name, lost, tmp_path):
    (entry,) = dataset_clips(WRITERS[name](tmp_path, panning()))
    for file in sorted(entry.path.iterdir())[lost]:
        file.unlink()
    with pytest.raises(InputError, match="lacks images"):
        labels_of(tmp_path, range(3))


@pytest.mark.parametrize("name", ["crohd", "egopoints", pytest.param("dynamic-replica", marks=pytest.mark.slow)])
def test_an_image_before_the_first_label_is_refused(name, tmp_path):
    (entry,) = dataset_clips(WRITERS[name](tmp_path, panning()))
    if entry.annotations.is_dir():
        (entry.annotations / "000000.pth").unlink()
    else:
        first = min(entry.path.iterdir())
        shutil.copy(first, first.with_stem(first.stem[:-1] + "0"))
    with pytest.raises(InputError, match="image 0 has no labels"):
        labels_of(tmp_path, range(11))


@pytest.mark.slow
def test_the_training_of_pips_reads_a_copy_that_counts_from_one(tmp_path):
    from everypoint.pips_training.data.odyssey import sequence_folders

    (before,) = sequence_folders(folders.point_odyssey(tmp_path, panning()), "test")
    expected = [before.rgb(t) for t in range(12)]
    renumber(before.path / "rgbs", 1)
    (after,) = sequence_folders(tmp_path, "test")
    np.testing.assert_equal([after.rgb(t) for t in range(after.count)], expected)
