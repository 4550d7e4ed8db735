"""The digest of a source covers all that decides its pixels and times, and nothing else."""

import av
import cv2
import numpy as np
import pytest
import tifffile

from everypoint.config.sections import FramesOptions
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.identity import part_content
from everypoint.data.video.sources.listing import Listing
from everypoint.data.video.sources.source_files import whole_content

NAMESPACE = 'xmlns="http://www.openmicroscopy.org/Schemas/OME/2016-06"'
FRAMES = np.random.default_rng(0).integers(0, 255, (4, 32, 48), np.uint8)


@pytest.mark.parametrize(("first", "counts_right"), [("left_0.png", False), ("", True)])
def test_only_the_images_of_a_video_count_in_its_folder(tmp_path, first, counts_right):
    for t, frame in enumerate(FRAMES):
        for camera in ("left", "right"):
            cv2.imwrite(str(tmp_path / f"{camera}_{t}.png"), frame)
    entry = Entry("rig", "images", tmp_path / first)
    before = whole_content(entry)
    for name in ("left_0.queries.csv", "right_0.queries.csv", "notes.txt"):
        (tmp_path / name).write_text("t,x,y\n0,1,2\n")
    assert whole_content(entry) == before
    cv2.imwrite(str(tmp_path / "right_1.png"), FRAMES[0])
    assert (whole_content(entry) != before) == counts_right
    before = whole_content(entry)
    cv2.imwrite(str(tmp_path / "left_1.png"), FRAMES[0])
    assert whole_content(entry) != before


@pytest.mark.slow
@pytest.mark.parametrize("listing", [Listing(), Listing(start=1)], ids=["whole", "range"])
def test_the_companion_of_a_stack_counts(tmp_path, listing):
    own = f'<OME {NAMESPACE} UUID="urn:uuid:1"><BinaryOnly MetadataFile="a.companion.ome" UUID="urn:uuid:2"/></OME>'
    tifffile.imwrite(tmp_path / "a.ome.tif", FRAMES, description=own, metadata=None, photometric="minisblack")
    entry = Entry("a", "video", tmp_path / "a.ome.tif", listing=listing)

    def content(seconds):
        sizes = 'SizeX="48" SizeY="32" SizeC="1" SizeZ="1" SizeT="4"'
        pixels = f'<Pixels DimensionOrder="XYCZT" Type="uint8" {sizes} TimeIncrement="{seconds}">'
        data = '<TiffData IFD="0" PlaneCount="4"><UUID FileName="a.ome.tif">urn:uuid:1</UUID></TiffData>'
        (tmp_path / "a.companion.ome").write_text(f"<OME {NAMESPACE}><Image>{pixels}{data}</Pixels></Image></OME>")
        return part_content(entry, FramesOptions()) or whole_content(entry)

    assert content(2) != content(5) != content(2) == content(2)


@pytest.mark.slow
def test_the_rotation_and_the_mirroring_of_a_range_count(tmp_path):
    def content(degrees, hflip=False, title="one"):
        path = tmp_path / f"{degrees}{hflip}{title}.mp4"
        with av.open(path, "w") as file:
            file.metadata["title"] = title
            stream = file.add_stream("mpeg4", 10, width=48, height=32)
            stream.set_display_rotation(degrees, hflip=hflip)
            for frame in FRAMES:
                file.mux(stream.encode(av.VideoFrame.from_ndarray(frame, "gray")))
            file.mux(stream.encode())
        return part_content(Entry("a", "video", path, listing=Listing(start=1)), FramesOptions(start=1))

    assert len({content(0), content(90), content(180), content(270), content(0, hflip=True)}) == 5
    assert content(90) == content(90, title="another")
