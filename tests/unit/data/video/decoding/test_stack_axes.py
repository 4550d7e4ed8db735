"""A stack has the axes that tifffile reports, any type of samples, and a warning if frames are missing."""

import os
import struct

import numpy as np
import pytest
import tifffile

import everypoint
from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.decoding.images import levels_of
from everypoint.data.video.lazy import LazyFrames
from everypoint.data.video.sizes import Size, source_sizes
from everypoint.data.video.sources.discover import Entry, only_entry
from everypoint.data.video.sources.recording import as_recorded
from everypoint.errors import InputError
from tests.unit.data.video.clips import encode, pattern

pytestmark = pytest.mark.filterwarnings("ignore:.*stored as RGB:DeprecationWarning")
GREY = pattern(12)[..., 0]
WRITERS = {
    "tifffile": {},
    "compressed": {"compression": "zlib"},
    "one page": {"truncate": True},
    "OME": {"ome": True},
    "ImageJ": {"imagej": True},
    "ImageJ from 4 GB on": {"imagej": True, "truncate": True, "byteorder": ">"},
}


def read(path, **chosen):
    options = FramesOptions(on_cut="ignore", **chosen)
    frames, meta = read_frames(only_entry(path).with_options(options), options)
    return frames, " ".join(meta.warnings)


def noise(*shape):
    return np.random.default_rng(0).integers(0, 256, shape, np.uint8)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("writer", WRITERS)
def test_frames_are_the_moments_of_the_first_channel_and_plane(tmp_path, writer):
    shapes = [("TYX", 7), ("TYX", 3), ("ZYX", 5), ("TCYX", 6, 2), ("TZYX", 5, 4), ("TZCYX", 2, 5, 2), ("ZCYX", 5, 2)]
    shapes += [] if "imagej" in WRITERS[writer] else [("CTYX", 2, 6), ("CTYX", 2, 4), ("CZTYX", 2, 2, 5)]
    for number, (axes, *shape) in enumerate(shapes):
        path = tmp_path / f"{number}.tif"
        tifffile.imwrite(path, noise(*shape, 16, 20), metadata={"axes": axes}, **WRITERS[writer])
        kept = "TYX" if "T" in axes else "ZYX"
        expected = tifffile.imread(path)[tuple(slice(None) if axis in kept else 0 for axis in axes)]
        frames, warning = read(path)
        np.testing.assert_array_equal(frames, np.stack([expected] * 3, -1), axes)
        assert ("only the first is tracked" in warning) if len(axes) > 3 else not warning
        assert source_sizes([only_entry(path)]) == {str(number): Size(len(expected), 16, 20)}


@pytest.mark.slow_repeats
@pytest.mark.parametrize("writer", WRITERS)
def test_options_choose_the_channel_and_the_plane(tmp_path, writer):
    shapes = [("TCYX", 6, 2), ("TCYX", 5, 3), ("TCYX", 5, 4), ("TZYX", 5, 4), ("TZCYX", 2, 5, 2), ("ZCYX", 5, 2)]
    shapes += [] if "imagej" in WRITERS[writer] else [("CTYX", 2, 6), ("CTYX", 2, 4), ("CZTYX", 2, 2, 5)]
    for number, (axes, *shape) in enumerate(shapes):
        path, stack = tmp_path / f"{number}.tif", noise(*shape, 16, 20)
        tifffile.imwrite(path, stack, metadata={"axes": axes}, **WRITERS[writer])
        last = {axis: length - 1 for axis, length in zip(axes, shape, strict=False) if axis == "C" or "T" in axes}
        expected = stack[tuple(last[axis] if axis in "ZC" and axis in last else slice(None) for axis in axes)]
        frames, warning = read(path, channel=last.get("C"), plane=last.get("Z"))
        np.testing.assert_array_equal(frames, np.stack([expected] * 3, -1), axes)
        assert not warning


@pytest.mark.parametrize("options", [{}, {"metadata": None}, {"ome": True, "metadata": {"axes": "TYXS"}}])
def test_a_channel_of_a_stack_in_colour_is_one_colour(tmp_path, options):
    tifffile.imwrite(path := tmp_path / "a.tif", stack := noise(5, 16, 20, 3), **options)
    np.testing.assert_array_equal(read(path, channel=1)[0], stack[..., [1, 1, 1]])
    with pytest.raises(InputError, match="frames.channel is 3, which a.tif lacks"):
        read(path, channel=3)


@pytest.mark.parametrize(
    ("shape", "chosen"), [((6, 2), {"channel": 1}), ((6, 5), {"plane": 4}), ((2, 5, 2), {"plane": 3, "channel": 1})]
)
def test_options_name_the_unnamed_axes_after_time(tmp_path, shape, chosen):
    tifffile.imwrite(path := tmp_path / "a.tif", stack := noise(*shape, 16, 20))
    np.testing.assert_array_equal(read(path, **chosen)[0][..., 0], stack[:, *chosen.values()])
    assert source_sizes([only_entry(path).with_options(FramesOptions(**chosen))]) == {"a": Size(shape[0], 16, 20)}


@pytest.mark.parametrize("writer", ["tifffile", "OME"])
def test_a_choice_that_a_stack_cannot_honour_is_refused(tmp_path, writer):
    tifffile.imwrite(path := tmp_path / "a.tif", noise(5, 2, 16, 20), metadata={"axes": "ZCYX"}, **WRITERS[writer])
    assert "2 channels, and only the first is tracked; choose with frames.channel" in read(path)[1]
    with pytest.raises(InputError, match="frames.channel is 2, which a.tif lacks: the number of its channels is 2"):
        read(path, channel=2)
    with pytest.raises(InputError, match="its focal planes are its frames.*unset frames.plane"):
        read(path, plane=0)


def test_other_sources_have_no_channels_to_choose(tmp_path):
    for t, image in enumerate(pattern(3)):
        tifffile.imwrite(tmp_path / f"{t}.tif", image)
    for video in (tmp_path, pattern(3)):
        with pytest.raises(InputError, match="apply only to TIFF stacks"):
            everypoint.open_clip(video, "draft", channel=1)


def test_a_channel_has_its_own_times_and_is_read_again_from_its_record(tmp_path):
    planes = {"DeltaT": [0, 1, 10, 13, 20, 21]}
    stack, path = noise(3, 2, 16, 20), tmp_path / "a.ome.tif"
    tifffile.imwrite(path, stack, metadata={"axes": "TCYX", "Plane": planes})
    first, second = (everypoint.open_clip(path, "draft", on_cut="ignore", channel=of).meta for of in (None, 1))
    assert (first.timestamps, second.timestamps) == ([0, 10, 20], [0, 12, 20])
    assert first.source_hash != second.source_hash
    assert "channel" not in first.as_json() | first.for_tracks
    entry = Entry.from_json(as_recorded(only_entry(path), second.for_tracks).to_json())
    np.testing.assert_array_equal(LazyFrames(entry, second)[2][..., 0], stack[2, 1])


@pytest.mark.parametrize(("axes", "shape"), [("YX", ()), ("CYX", (2,)), ("ZYX", (5,)), ("TYX", (2,))])
def test_moments_may_be_appended_one_by_one(tmp_path, axes, shape):
    parts = noise(6, *shape, 16, 20)
    for part in parts:
        tifffile.imwrite(tmp_path / "a.tif", part, append=True, metadata={"axes": axes})
    expected = parts.reshape(-1, 16, 20) if axes in ("YX", "TYX") else parts[:, 0]
    np.testing.assert_array_equal(read(tmp_path / "a.tif")[0][..., 0], expected)


def test_scanimage_interleaves_its_channels(tmp_path):
    settings = b"SI.hChannels.channelSave = [1;2]\nSI.hStackManager.framesPerSlice = Inf\n\0"
    with tifffile.TiffWriter(tmp_path / "a.tif", bigtiff=True) as file:
        file.filehandle.write(struct.pack("<4I", 117637889, 3, len(settings), 0) + settings)
        for page in GREY:
            file.write(page, metadata=None, software="SI.LINE_FORMAT_VERSION = 1")
    np.testing.assert_array_equal(read(tmp_path / "a.tif")[0][..., 0], GREY[::2])


@pytest.mark.parametrize(
    ("metadata", "shape", "cause"),
    [
        ({}, (6, 2, 16, 20), "unnamed axis, and states no axis of time.*set frames.channel or frames.plane"),
        ({"axes": "CYX"}, (5, 16, 20), "5 channels, and states no axis of time"),
        ({"axes": "TYXC"}, (6, 16, 20, 2), "its axes are TYXC"),
    ],
)
def test_a_stack_without_a_usable_axis_of_time_is_refused(tmp_path, metadata, shape, cause):
    tifffile.imwrite(tmp_path / "a.tif", noise(*shape), metadata=metadata)
    with pytest.raises(InputError, match=cause):
        read(tmp_path / "a.tif")


def test_images_that_keep_the_description_of_their_stack_stay_images(tmp_path):
    for t, image in enumerate(GREY[:3]):
        tifffile.imwrite(tmp_path / f"{t}.tif", image, description="ImageJ=1.53t\nframes=5000\n", metadata=None)
    frames, warning = read(tmp_path)
    assert (frames[..., 0].tolist(), warning) == (GREY[:3].tolist(), "")


@pytest.mark.parametrize("axes", ["TCYX", "TYXC", None])
def test_a_fourth_channel_is_no_transparency(tmp_path, axes):
    channels = np.concatenate([pattern(5), np.ones((5, 24, 32, 1), np.uint8)], axis=3)
    stored = channels if axes == "TYXC" else channels.transpose(0, 3, 1, 2)
    tifffile.imwrite(tmp_path / "a.tif", stored, metadata={"axes": axes} if axes else {})
    np.testing.assert_array_equal(read(tmp_path / "a.tif")[0], pattern(5))


def test_declared_transparency_stays_and_is_named(tmp_path):
    tifffile.imwrite(tmp_path / "a.tif", np.concatenate([pattern(5), np.zeros((5, 24, 32, 1), np.uint8)], axis=3))
    frames, warning = read(tmp_path / "a.tif")
    assert not frames.any()
    assert "fourth channel is declared as transparency" in warning


@pytest.mark.slow_repeats
@pytest.mark.parametrize("writer", [*WRITERS, "plain"])
@pytest.mark.parametrize("share", [0.6, 0.985])
def test_a_stack_that_is_cut_off_has_its_first_frames_and_a_warning(tmp_path, writer, share):
    path, options = tmp_path / "a.tif", {"metadata": {"axes": "TYX"}, **WRITERS.get(writer, {})}
    tifffile.imwrite(path, GREY, **({"metadata": None, "compression": "zlib"} if writer == "plain" else options))
    assert read(path)[1] == ""
    os.truncate(path, int(share * path.stat().st_size))
    if (writer, share) == ("OME", 0.6):  # its description is at the end, after all pages but the first
        with pytest.raises(InputError):
            read(path)
        return
    frames, warning = read(path)
    np.testing.assert_array_equal(frames[..., 0], GREY[: len(frames)])
    assert len(frames) > 12 * share - 2
    assert "the file is incomplete" in warning or len(frames) == 12


def test_a_stack_that_is_cut_off_keeps_its_channels_apart(tmp_path):
    tifffile.imwrite(path := tmp_path / "a.tif", GREY.reshape(6, 2, 24, 32), imagej=True, metadata={"axes": "TCYX"})
    os.truncate(path, 400 + 7 * GREY[0].nbytes)
    frames, warning = read(path)
    np.testing.assert_array_equal(frames[..., 0], GREY[:7:2])
    assert "4 of its 6 frames are used" in warning


@pytest.mark.slow
def test_a_y4m_file_that_is_cut_off_has_a_warning(tmp_path):
    path = encode(tmp_path / "a.y4m", pattern(12), "-pix_fmt", "yuv420p")
    assert read(path)[1] == ""
    os.truncate(path, int(0.6 * path.stat().st_size))
    assert "the file is incomplete; the 7 frames" in read(path)[1]


def assert_stretched(frames, expected):
    """One straight line maps all values, and keeps most of their contrast."""
    slope, start = np.polyfit(expected.ravel(), frames.ravel(), 1)
    assert slope > 0.75
    assert np.abs(frames - (slope * expected + start)).max() < 1


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("kind", "factor", "offset"), [("i2", 8, -40), ("i1", 1, -128), ("i4", 999, -9), ("u4", 999, 0), ("f4", 1e-3, 0)]
)
def test_any_type_of_samples_is_stretched(tmp_path, kind, factor, offset):
    values = (GREY * float(factor) + offset).astype(kind)
    tifffile.imwrite(tmp_path / "a.tif", values)
    assert_stretched(read(tmp_path / "a.tif")[0][..., 0], GREY)
    (tmp_path / "images").mkdir()
    for t, image in enumerate(values):
        tifffile.imwrite(tmp_path / "images" / f"{t}.tif", image)
    assert_stretched(read(tmp_path / "images")[0][..., 0], GREY)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("defect", ["dead columns", "stuck row", "changing border", "hot pixels"])
def test_defective_pixels_do_not_flatten_the_contrast(tmp_path, defect):
    thermal, (t, y, x) = GREY.astype(np.uint16) + 29000, np.indices(GREY.shape)
    is_hot = (y % 6 == 2) & ((x + t) % 8 == 2)
    defects = {"dead columns": x < 2, "stuck row": y < 2, "changing border": x < t, "hot pixels": is_hot}
    thermal[is_defect := defects[defect]] = {"stuck row": 65535, "hot pixels": 60000}.get(defect, 0)
    tifffile.imwrite(tmp_path / "a.tif", thermal)
    assert_stretched(read(tmp_path / "a.tif")[0][..., 0][~is_defect], GREY[~is_defect])


@pytest.mark.parametrize("speed", [0, 3])
def test_small_bright_objects_are_no_defects(speed, monkeypatch):
    t, y, x = np.indices((5, 64, 64))
    cells = 100 + 3000 * np.exp(-((x - 20 - speed * t) ** 2 + (y - 30) ** 2) / 8)
    images = list(np.random.default_rng(0).poisson(cells).astype(np.uint16)[..., None])
    levels = levels_of(images)
    assert levels[1] > 2500
    monkeypatch.setattr("everypoint.data.video.decoding.images._defects", lambda *_: np.zeros(cells.shape, bool))
    assert levels == levels_of(images)


def with_clean_aperture(path, size):
    """A QuickTime file of 320x240 pixels with a dot at (80, 60), of which the middle ``size`` (H, W) is shown."""
    frames = np.full((3, 240, 320, 3), 90, np.uint8)
    frames[:, 58:62, 78:82] = 255
    path = encode(path, frames, "-c:v", "libx264", "-crf", "5", "-pix_fmt", "yuv420p")
    data, aperture = (
        bytearray(path.read_bytes()),
        struct.pack(">I4s8i", 40, b"clap", size[1], 1, size[0], 1, 0, 1, 0, 1),
    )
    at = data.rindex(b"moov") - 4
    for name in (b"moov", b"trak", b"mdia", b"minf", b"stbl", b"stsd", b"avc1"):  # each box around the new one grows
        at = data.index(name, at) - 4
        (length,) = struct.unpack_from(">I", data, at)
        struct.pack_into(">I", data, at, length + len(aperture))
    data[at + length : at + length] = aperture
    path.write_bytes(data)
    return path


@pytest.mark.slow_repeats
@pytest.mark.parametrize("size", [(216, 288), (218, 290)])
def test_a_video_with_a_clean_aperture_has_the_size_of_its_crop(tmp_path, size):
    frame = read(with_clean_aperture(tmp_path / "a.mov", size))[0][0]
    dot = [of.mean() + 0.5 for of in np.nonzero(frame[..., 1] > 200)]
    assert (frame.shape[:2], dot) == (size, [60 - (240 - size[0]) / 2, 80 - (320 - size[1]) / 2])
