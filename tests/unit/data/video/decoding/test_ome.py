"""OME-TIFF files whose XML tells where each plane is, also in other files."""

import numpy as np
import pytest
from PIL import Image

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.sources.discover import discover, only_entry
from everypoint.data.video.sources.recording import joined_entry
from everypoint.errors import InputError

MOMENTS = 8
SCHEMA = "http://www.openmicroscopy.org/Schemas/OME/2016-06"
ROOT = f'<?xml version="1.0"?><!-- Warning --><OME xmlns="{SCHEMA}" UUID="{{}}">{{}}</OME>'
IMAGE = (
    '<Image><Pixels DimensionOrder="{}" SizeC="2" SizeZ="1" SizeT="8" TimeIncrement="2">'
    '<Channel SamplesPerPixel="1"/><Channel SamplesPerPixel="1"/>{}</Pixels></Image>'
)
INTERLEAVED = [(t, c) for t in range(MOMENTS) for c in range(2)]


def save(path, planes, xml):
    """Write pages whose grey level is ten times their moment plus their channel."""
    first, *others = (Image.new("L", (16, 16), 10 * t + c) for t, c in planes)
    first.save(path, save_all=True, append_images=others, description=xml)
    return path


def split(folder, ends, metadata=""):
    """Files as Micro-Manager splits them. Only the file ``metadata`` describes them, if one is named."""
    files = {
        f"run{f'_{k}' * bool(k)}.ome.tif": part.tolist() for k, part in enumerate(np.split(np.array(INTERLEAVED), ends))
    }
    data = '<TiffData FirstT="{0}" FirstC="{1}" IFD="{2}"><UUID FileName="{3}">urn:{3}</UUID></TiffData>'
    places = (data.format(*plane, n, name) for name, planes in files.items() for n, plane in enumerate(planes))
    image = IMAGE.format("XYCZT", "".join(places))
    if metadata.endswith(".ome"):
        (folder / metadata).write_text(ROOT.format("urn:companion", image))
    contents = {name: image if metadata in ("", name) else f'<BinaryOnly MetadataFile="{metadata}"/>' for name in files}
    return [save(folder / name, planes, ROOT.format(f"urn:{name}", contents[name])) for name, planes in files.items()]


def read(entry):
    frames, meta = read_frames(entry, FramesOptions(on_cut="ignore"))
    return frames[:, 0, 0, 0].tolist(), meta


@pytest.mark.parametrize("metadata", ["", "run.ome.tif", "run.companion.ome"])
def test_each_file_gives_the_first_channel_and_all_join_in_the_order_of_time(tmp_path, caplog, metadata):
    files = split(tmp_path, [5, 11], metadata)
    assert [read(only_entry(file))[0] for file in files] == [[0, 10, 20], [30, 40, 50], [60, 70]]
    discover(tmp_path)
    assert f"--join {' '.join(map(str, files))}`" in caplog.text
    levels, meta = read(joined_entry(files))
    assert (levels, meta.timestamps, meta.file_starts) == (list(range(0, 80, 10)), list(range(0, 16, 2)), [0, 3, 6])
    assert read(joined_entry(files).with_options(FramesOptions(channel=1)))[0] == list(range(1, 80, 10))
    assert read(joined_entry(files[::2]))[1].timestamps == [0, 2, 4, 12, 14]


def test_a_file_is_found_by_its_uuid_and_is_refused_without_its_metadata(tmp_path):
    first, second = split(tmp_path, [5], "run.ome.tif")
    second = second.rename(tmp_path / "renamed.tif")
    assert read(only_entry(second))[0] == [30, 40, 50, 60, 70]
    first.unlink()
    with pytest.raises(InputError, match="described in run.ome.tif, which is missing"):
        read(only_entry(second))


def test_pages_beyond_the_declared_moments_are_frames_too(tmp_path):
    planes = [(t, c) for t in range(MOMENTS + 2) for c in range(2)]
    entry = only_entry(save(tmp_path / "a.ome.tif", planes, ROOT.format("a", IMAGE.format("XYCZT", "<TiffData/>"))))
    assert read(entry)[0] == list(range(0, 100, 10))


@pytest.mark.parametrize(
    ("order", "planes"),
    [
        ("XYCZT", INTERLEAVED),
        ("XYCZT", INTERLEAVED[:-1]),  # stopped within a moment
        ("XYZTC", sorted(INTERLEAVED, key=lambda plane: plane[1])),
    ],
)
def test_a_single_file_follows_its_order_of_dimensions(tmp_path, order, planes):
    entry = only_entry(save(tmp_path / "a.ome.tif", planes, ROOT.format("a", IMAGE.format(order, "<TiffData/>"))))
    assert read(entry)[0] == list(range(0, 80, 10))
