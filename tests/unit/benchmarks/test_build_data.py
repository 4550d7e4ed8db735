"""benchmarks/common/build_data.py, on doubles of the publishers' files."""

import io
import zipfile

import numpy as np
import pytest
import sleap_io
from PIL import Image

from everypoint.base.artifacts.pickles import load_arrays_pickle
from everypoint.data.assets.cache import cache_path
from everypoint.data.assets.registry import asset
from everypoint.data.video.sources.tapvid import load_item
from everypoint.errors import AssetError, InputError
from tests.fakes import datasets
from tests.shared import shared

FRAMES = datasets.DAVIS_FRAMES | datasets.DAVIS_TRAINING_FRAMES


@pytest.fixture
def builder(script, monkeypatch, tmp_path):
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    monkeypatch.setenv("EVERYPOINT_OFFLINE", "1")
    return script("common.build_data")


def in_cache(name):
    (path := cache_path(asset(name), None)).parent.mkdir(parents=True)
    return path


def animals(builder):
    return builder.ANIMALS


def write_fly_labels(path):
    skeleton, tracks = sleap_io.Skeleton(["head", "thorax"]), [sleap_io.Track("female"), sleap_io.Track("male")]
    video = sleap_io.Video("clip.mp4", open_backend=False)
    flies = [
        [sleap_io.Instance.from_numpy(np.array([[t, n], [7, 8.0]]), skeleton, track=of) for n, of in enumerate(tracks)]
        for t in range(3)
    ]
    sleap_io.save_slp(sleap_io.Labels([sleap_io.LabeledFrame(video, t, of) for t, of in enumerate(flies)]), str(path))


@pytest.mark.slow
def test_the_assets_become_the_clips(builder, tmp_path):
    tapvid = datasets.tapvid_davis(tmp_path, (24, 43))  # at its real size, unpacking would write 2.5 GB
    with zipfile.ZipFile(in_cache("tapvid-davis"), "w") as archive:
        archive.write(tapvid, "tapvid_davis/tapvid_davis.pkl")
    datasets.davis_2017(in_cache("davis-2017-480p"), only={*builder.TUNING, *builder.FURTHER, *animals(builder)})
    datasets.badja(in_cache("badja-joints"), {name: datasets.badja_joints(name) for name in animals(builder)})
    in_cache("sleap-flies").write_bytes(b"a video, which is only copied")
    write_fly_labels(in_cache("sleap-flies-labels"))

    builder.build(data := tmp_path / "shared" / "data")

    assert list(data.parent.iterdir()) == [data]
    india, dog = load_item(tapvid, "india"), load_item(tapvid, "dog")
    whole = np.load(data / "whole/india.annotations.npz")
    assert_same_arrays(whole, {"points": india.points, "occluded": india.occluded}, "india")
    both = ~india.occluded[:, 0] & ~india.occluded[:, 80]
    ends = np.load(data / "davis480_more_full/india.ends.npz")
    np.testing.assert_allclose(ends["last"], india.points[both, 80] * (854, 480), rtol=1e-6)
    known = np.load(data / "davis480_full/dog.truth.npz")["known_position"]
    assert not known[:, 32:59].any()
    assert (known[:, 59] == ~dog.occluded[:, 0] & ~dog.occluded[:, 59]).all()
    joints = np.load(data / "badja/bear.joints.npz")
    assert (joints["first"], joints["last"], joints["visible"][7, :3].tolist()) == (2, 77, [True, False, True])
    np.testing.assert_allclose(joints["xy"][7, 0], (160 * 854 / 1920, 63 * 480 / 1080), rtol=1e-6)
    assert joints["area_share"][7] == pytest.approx(30_000 / 854 / 480)
    assert np.unique(Image.open(data / "davis480_masks/india/00080.png")).tolist() == [0, 1, 2]
    assert np.unique(Image.open(data / "davis480/dog/mask/00031.png")).tolist() == [0, 255]
    assert np.load(data / "footage/flies.truth.npz")["xy"][2, 2].tolist() == [2.5, 1.5]


def test_a_folder_that_exists_is_left_alone(builder, tmp_path):
    with pytest.raises(InputError, match="exists already"):
        builder.build(tmp_path)


def test_a_missing_asset_is_named_and_leaves_no_folder(builder, tmp_path):
    with pytest.raises(AssetError, match="assets fetch badja-joints"):
        builder.build(tmp_path / "data")
    assert not (tmp_path / "data").exists()


def davis_from(data, builder, folder):
    """DAVIS as it is unpacked, from links to the shared files. The first frame or mask stands in for missing ones."""
    for name in {*builder.TUNING, *builder.FURTHER, *animals(builder)}:
        masks = [*data.glob(f"davis480_masks/{name}/*.png"), *data.glob(f"badja/{name}/mask/*.png")]
        for kind, files in (("color", list(data.glob(f"*/{name}/color/*.jpg"))), ("mask", masks)):
            (folder / name / kind).mkdir(parents=True)
            by_frame = {int(path.stem): path for path in files}
            for t in range(FRAMES[name] if files else 0):
                source = by_frame.get(t, by_frame[min(by_frame)])
                (folder / name / kind / f"{t:05}{source.suffix}").symlink_to(source)
    return folder


def tapvid_from(data, builder, folder):
    """TAP-Vid's pickle at its real size, with the shared points and first frames. Unknown labels are random."""
    examples, random = {}, np.random.default_rng(0)
    for name in builder.TUNING + builder.FURTHER:
        if name in builder.TUNING:
            truth = np.load(data / f"davis480_full/{name}.truth.npz")
            points = np.where(truth["known_occlusion"][..., None], truth["points"], 0.5)
            occluded = np.where(truth["known_occlusion"], truth["occluded"], random.random(points.shape[:2]) < 0.5)
        else:
            truth = np.load(data / f"davis480_more/{name}.annotations.npz")
            later = (0, 0), (0, FRAMES[name] - 32)
            points, occluded = (
                np.pad(truth["points"], (*later, (0, 0))),
                np.pad(truth["occluded"], later, "constant", constant_values=True),
            )
        if name in builder.HELD_OUT:
            ends = np.load(data / f"davis480_more_full/{name}.ends.npz")
            rows = np.abs(ends["first"][:, None] - points[:, 0] * (854, 480)).sum(-1).argmin(1)
            points[rows, -1], occluded[rows, -1] = ends["last"] / (854, 480), False
        frame = np.asarray(Image.open(next(data.glob(f"*/{name}/color/00000.jpg"))))
        video = datasets.SparseArray((FRAMES[name], *frame.shape), head=frame.tobytes())
        examples[name] = {"video": video, "points": points, "occluded": occluded}
    return datasets.dump(examples, folder / "tapvid_davis.pkl")


def assert_same_arrays(built, original, name):
    assert sorted(built) == sorted(original), name
    for key in original:
        ours, theirs = built[key], original[key]
        assert (ours.dtype, ours.shape) == (theirs.dtype, theirs.shape), (name, key)
        if name.endswith(".truth.npz") and "known_position" in original and key != "size":
            ours, theirs = (np.delete(of, np.s_[32:-1], 1) for of in (ours, theirs))  # see the script's docstring
        if key == "area_share":  # some clips only have the masks of their labelled frames
            ours, theirs = (of[original["visible"].any(1)] for of in (ours, theirs))
        if theirs.dtype.kind == "f":
            np.testing.assert_allclose(ours, theirs, rtol=1e-6, atol=1e-7, err_msg=name)  # float32's rounding
        else:
            np.testing.assert_array_equal(ours, theirs, err_msg=name)


@pytest.mark.slow
def test_doubles_made_of_the_shared_data_give_it_back(builder, tmp_path):
    data, built = shared("data"), tmp_path / "built"
    davis, tapvid = davis_from(data, builder, tmp_path / "davis"), tapvid_from(data, builder, tmp_path)
    joints = {name: (data / f"badja/{name}.json").read_bytes() for name in animals(builder)}
    archive = datasets.badja(tmp_path / "BADJA.zip", joints)

    builder.write_all(built, tapvid, davis, archive, data / "footage/flies.mp4", data / "footage/flies.slp")

    ours, theirs = ({path.relative_to(of).as_posix() for path in of.rglob("*.*")} for of in (built, data))
    unread = {name for name in theirs if name.startswith("badja/") and "/mask/" in name}
    not_built = (
        "balls/",
        "domains/",
        "geometry/",
        "living/",
        "long/",
        "look/",
        "robots/",
        "robots_real/",
        "whole/peers.csv",
    )
    left_out = {name for name in theirs if name.startswith(not_built) or name.endswith((".md", "LICENSE"))}
    assert ours == theirs - unread - left_out
    whole_labels = {f"whole/{name}.annotations.npz" for name in builder.WHOLE_CLIPS}  # the double has only 32 frames
    for name in sorted(ours - whole_labels - {"tapvid_davis32_dev.pkl"}):
        if name.endswith(".npz"):
            assert_same_arrays(np.load(built / name), np.load(data / name), name)
        elif (built / name).read_bytes() != (data / name).read_bytes():
            assert name.endswith(".png")
            np.testing.assert_array_equal(Image.open(built / name), Image.open(data / name), err_msg=name)
    small, original = (load_arrays_pickle(of / "tapvid_davis32_dev.pkl") for of in (built, data))
    assert small.keys() == original.keys()
    for name, example in original.items():
        videos = small[name].pop("video"), example.pop("video")
        assert_same_arrays(small[name], example, name)
        assert len(videos[0]) == len(videos[1])
        first = [np.asarray(Image.open(io.BytesIO(video[0])), float) for video in videos]
        assert np.abs(first[0] - first[1]).mean() < 3  # the double's frames have been compressed once more
