"""TIFF files with many pages: each is a video, and any page can be read by itself."""

import cv2
import numpy as np
import pytest
import tifffile
from PIL import Image

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.decoding.images import to_rgb8
from everypoint.data.video.decoding.tiff import is_stack, notes_of, pages_of
from everypoint.data.video.reader import Reader
from everypoint.data.video.sizes import Size, source_sizes
from everypoint.data.video.sources.discover import Entry, discover
from everypoint.errors import InputError
from tests.unit.data.points.test_queries import read_queries_csv
from tests.unit.data.video.clips import pattern

AS_IS = FramesOptions(max_side=None, on_cut="ignore")
FRAMES = pattern(12)
KINDS = {  # pages as OpenCV writes them, and the frames that they are
    "colour": (FRAMES[..., ::-1], FRAMES),
    "grey": (FRAMES[..., 0], np.repeat(FRAMES[..., :1], 3, axis=3)),
    "16 bit": (FRAMES[..., 0].astype(np.uint16) * 257, np.repeat(FRAMES[..., :1], 3, axis=3)),
}


def stack(path, pages):
    path.parent.mkdir(exist_ok=True)
    assert cv2.imwritemulti(str(path), [np.ascontiguousarray(page) for page in pages])
    return path


def entry(path):
    return Entry("v", "video", path)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("kind", KINDS)
def test_each_page_is_a_frame(tmp_path, kind):
    pages, expected = KINDS[kind]
    path = stack(tmp_path / "a.tif", pages)
    frames, meta = read_frames(entry(path), AS_IS)
    np.testing.assert_array_equal(frames, expected)
    assert (meta.fps, meta.source, meta.warnings) == (25.0, "a.tif", [])
    assert source_sizes([entry(path)]) == {"v": Size(12, 24, 32)}


def test_pages_are_read_in_any_order(tmp_path):
    video = Reader(entry(stack(tmp_path / "a.tif", KINDS["colour"][0])), FramesOptions(start=1, stride=2))
    for t in (5, 0, 3):
        np.testing.assert_array_equal(video[t], FRAMES[1 + 2 * t])
    video.close()


GREY = FRAMES[..., 0]
LAYOUTS = {
    "palette": (GREY, {"photometric": "palette", "colormap": np.arange(768, dtype="u2").reshape(3, 256) * 85}),
    "white is zero": (GREY, {"photometric": "miniswhite"}),
    "one bit": (GREY > 128, {"photometric": "minisblack"}),
    "12 bits": (GREY.astype("u2") * 16, {"bitspersample": 12}),
    "planes": (FRAMES.transpose(0, 3, 1, 2), {"photometric": "rgb", "planarconfig": "separate"}),
    "tiles": (FRAMES, {"tile": (16, 16), "compression": "zlib", "predictor": True}),
    "turned": (FRAMES, {"extratags": [(274, "H", 1, 6, False)]}),
}


@pytest.mark.slow_repeats
@pytest.mark.parametrize("layout", LAYOUTS)
def test_pages_look_as_opencv_shows_them(tmp_path, layout):
    tifffile.imwrite(path := tmp_path / "a.tif", LAYOUTS[layout][0], **LAYOUTS[layout][1])
    pages = map(np.atleast_3d, cv2.imreadmulti(str(path), flags=cv2.IMREAD_UNCHANGED)[1])
    expected = [to_rgb8(np.dstack([page[..., 2::-1], page[..., 3:]])) for page in pages]
    np.testing.assert_array_equal(read_frames(entry(path), AS_IS)[0], expected)


def test_a_folder_of_stacks_is_a_folder_of_videos(tmp_path):
    for name in ("cell_01", "cell_02"):
        stack(tmp_path / "movies" / f"{name}.tif", KINDS["grey"][0])
    assert [item.name for item in discover(tmp_path / "movies")] == ["cell_01", "cell_02"]
    (alone,) = discover(tmp_path / "movies" / "cell_02.tif")
    assert len(read_frames(alone, AS_IS)[0]) == 12


def test_a_single_page_stays_an_image(tmp_path):
    for t, frame in enumerate(FRAMES[:3]):
        stack(tmp_path / "walk" / f"{t}.tif", [frame[..., ::-1]])
    (walk,) = discover(tmp_path / "walk")
    assert walk.kind == "images"
    np.testing.assert_array_equal(read_frames(walk, AS_IS)[0], FRAMES[:3])
    assert not is_stack(tmp_path / "walk" / "0.tif")


def test_a_preview_on_a_second_page_is_no_frame(tmp_path):
    large, small = (Image.fromarray(FRAMES[0]).resize(size) for size in ((64, 48), (16, 12)))
    large.save(tmp_path / "a.tif", save_all=True, append_images=[small])
    assert [page.size for page in pages_of(tmp_path / "a.tif")] == [(48, 64)]


def test_large_files_have_longer_positions(tmp_path):
    first, *others = (Image.fromarray(frame) for frame in FRAMES)
    first.save(tmp_path / "a.tif", save_all=True, append_images=others, big_tiff=True)
    assert (tmp_path / "a.tif").read_bytes()[2] == 43
    np.testing.assert_array_equal(read_frames(entry(tmp_path / "a.tif"), AS_IS)[0], FRAMES)


def test_stacks_among_the_images_of_a_video_are_named(tmp_path):
    stack(tmp_path / "0.tif", [FRAMES[0]])
    stack(tmp_path / "1.tif", FRAMES)
    with pytest.raises(InputError, match=r"1\.tif is not a frame of v: it is a TIFF with several pages"):
        read_frames(Entry("v", "images", tmp_path), AS_IS)


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("described", "chosen"),
    [
        ("images=12\nslices=12", range(12)),  # a sequence that was imported into ImageJ
        ("images=12\nchannels=2\nframes=6\nhyperstack=true", range(0, 12, 2)),
        ("images=12\nchannels=2\nslices=3\nframes=2\nhyperstack=true", range(0, 12, 6)),
    ],
)
def test_colours_and_planes_of_a_microscope_are_not_taken_for_time(tmp_path, described, chosen):
    first, *others = (Image.fromarray(frame) for frame in FRAMES)
    description = f"ImageJ=1.53t\n{described}\nloop=false\n"
    first.save(tmp_path / "a.tif", save_all=True, append_images=others, description=description)
    (found,) = discover(tmp_path)
    np.testing.assert_array_equal(read_frames(found, AS_IS)[0], FRAMES[list(chosen)])


def test_damaged_stacks_end_with_a_sentence(tmp_path):
    path = stack(tmp_path / "a.tif", KINDS["grey"][0])
    data = path.read_bytes()
    path.write_bytes(data[:6])
    with pytest.raises(InputError, match="not a readable TIFF"):
        read_frames(entry(path), AS_IS)
    ring = bytearray(data)  # the second page leads to itself
    with tifffile.TiffFile(stack(path, KINDS["grey"][0])) as file:
        second = file.pages[1].offset
    entries = int.from_bytes(data[second : second + 2], "little")
    ring[second + 2 + 12 * entries : second + 6 + 12 * entries] = second.to_bytes(4, "little")
    path.write_bytes(ring)
    assert len(pages_of(path)) == 2
    assert any("incomplete" in note for note in notes_of(path))


def test_a_stack_can_have_a_file_of_points(tmp_path):
    points = tmp_path / "a.queries.csv"
    video = Entry("a", "video", stack(tmp_path / "a.tif", FRAMES), queries=points)
    meta = read_frames(video, AS_IS)[1]
    points.write_text("t,x,y\n11,5,6\n")
    assert read_queries_csv(video, meta)[0].tolist() == [[11, 5, 6]]
    points.write_text("t,x,y\n12,5,6\n")
    with pytest.raises(InputError, match="12"):
        read_queries_csv(video, meta)
