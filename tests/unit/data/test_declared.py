"""What a file declares wins over a guess: a likelihood, a crop, an unused sample."""

import dataclasses
import struct
from pathlib import Path

import cv2
import numpy as np
import pytest
import tifffile

from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.applications.exports import FORMATS
from everypoint.config.sections import FramesOptions
from everypoint.data.points.reading import read_labels
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.masks import read_stored
from everypoint.data.video.sources.discover import only_entry
from tests.unit.applications.measure.made import tracks_of
from tests.unit.data.video.clips import pattern
from tests.unit.data.video.decoding.test_stack_axes import with_clean_aperture

pytestmark = pytest.mark.slow_repeats
AS_IS = FramesOptions(on_cut="ignore")
HEADER = "scorer,{0},{0},{0}\nbodyparts,dot,dot,dot\ncoords,x,y,likelihood\n"


@pytest.mark.parametrize("name", ["predictions.csv", "clip.queries.csv"])
@pytest.mark.parametrize("scorer", ["heatmap_tracker", "kim"])
def test_doubtful_predictions_on_labelled_images_are_skipped(tmp_path: Path, name: str, scorer: str) -> None:
    cells = {0: "5,6,0.99", 4: ",,", 8: "12,30,0.002", 9: "7,8,0.98"}
    rows = [f"labeled-data/clip/img{t:03d}.png,{text}\n" for t, text in cells.items()]
    (table := tmp_path / name).write_text(HEADER.format(scorer) + "".join(rows))
    assert read_labels(table, VideoMeta("clip", "", "", 25, 12, 48, 64, 48, 64)).rows.t.tolist() == [0, 9]


@pytest.mark.parametrize("is_stack", [False, True])
@pytest.mark.parametrize("extra", [["unspecified"], ["unspecified", "unspecified"], ["unspecified", "unassalpha"]])
@pytest.mark.parametrize("dtype", ["u1", "u2"])
def test_an_unused_sample_is_no_transparency(tmp_path: Path, is_stack: bool, extra: list[str], dtype: str) -> None:
    colours = pattern(5)
    samples = [np.full_like(colours[..., :1], 255 * (kind == "unassalpha")) for kind in extra]
    stored = np.concatenate([colours, *samples], -1).astype(dtype) * (np.iinfo(dtype).max // 255)
    for t, pixels in enumerate([stored] if is_stack else stored):
        tifffile.imwrite(tmp_path / f"{t}.tif", pixels, photometric="rgb", planarconfig="contig", extrasamples=extra)
    entry = only_entry(tmp_path / "0.tif" if is_stack else tmp_path)
    frames, meta = read_frames(entry, AS_IS)
    assert np.array_equal(frames, colours)
    assert any("transparency" in text for text in meta.warnings) == (is_stack and "unassalpha" in extra)


def test_an_empty_unused_sample_does_not_erase_a_mask(tmp_path: Path) -> None:
    mask = np.zeros((8, 8, 4), np.uint8)
    mask[2:5, 2:5, :3] = 255
    tifffile.imwrite(tmp_path / "a.tif", mask, photometric="rgb", extrasamples=["unspecified"])
    assert np.array_equal(read_stored(tmp_path / "a.tif").pixels, mask[..., :3])


def cropped_video(path: Path, quarter_turns: int) -> Path:
    """A video whose clean aperture is off its centre, and which is shown after these clockwise turns."""
    data = bytearray(with_clean_aperture(path, (200, 280)).read_bytes())
    struct.pack_into(">4i", data, data.rindex(b"clap") + 20, 6, 1, -4, 1)
    cosine, sine = [(1, 0), (0, 1), (-1, 0), (0, -1)][quarter_turns]
    matrix = [value << 16 for value in (cosine, sine, 0, -sine, cosine)]
    struct.pack_into(">5i", data, data.rindex(b"tkhd") + 44, *matrix)
    path.write_bytes(data)
    return path


def dot_in(frame: np.ndarray) -> tuple[float, float]:
    y, x = np.nonzero(frame[..., 1] > 200)
    return float(x.mean()), float(y.mean())


@pytest.mark.slow
@pytest.mark.parametrize("quarter_turns", range(4))
@pytest.mark.parametrize("kind", ["results", "images", "our export", "sleap", "sleap with our size", "sleap table"])
def test_labels_land_on_their_dot_in_a_cropped_video(tmp_path: Path, quarter_turns: int, kind: str) -> None:
    entry = only_entry(cropped_video(tmp_path / "clip.mov", quarter_turns))
    frames, meta = read_frames(entry, AS_IS)
    assert not meta.warnings  # its size does not change midway
    seen = frames[0] if kind in ("our export", "sleap with our size") else cv2.VideoCapture(entry.path).read()[1]
    (x, y), file = dot_in(seen), tmp_path / "labels.csv"
    if kind == "images":
        (file := tmp_path / "labeled-data/clip/CollectedData_kim.csv").parent.mkdir(parents=True)
        file.write_text(HEADER.format("kim") + f"labeled-data/clip/img0.png,{x},{y},\n")
        cv2.imwrite(file.with_name("img0.png"), seen)
    elif kind == "sleap table":
        pytest.importorskip("sleap_io")
        file.write_text(f"track,frame_idx,instance.score,dot.x,dot.y,dot.score\n,0,,{x},{y},\n")
    elif kind.startswith("sleap"):
        sleap = pytest.importorskip("sleap_io")
        video = sleap.Video("clip.mov", backend_metadata={"shape": [3, *seen.shape]}, open_backend=False)
        instance = sleap.Instance.from_numpy(np.array([[x, y]]), sleap.Skeleton(["dot"]))
        sleap.save_slp(sleap.Labels([sleap.LabeledFrame(video, 0, [instance])]), str(file := tmp_path / "clip.slp"))
    else:
        file.write_text(HEADER.format("DLC" if kind == "results" else "everypoint") + f"0,{x},{y},1.0\n")
    rows = read_labels(file, meta, entry).rows
    assert (rows.x[0] - 0.5, rows.y[0] - 0.5) == dot_in(frames[0])


def tracks_of_the_dot(video: Path) -> Tracks:
    frames, meta = read_frames(only_entry(video), AS_IS)
    made = tracks_of(np.tile(np.add(dot_in(frames[0]), 0.5), (len(frames), 1, 1)), ["dot"], size=meta.size)
    return dataclasses.replace(made, meta=meta.for_tracks)


@pytest.mark.slow
@pytest.mark.parametrize("quarter_turns", [0, 1])
@pytest.mark.parametrize("kind", ["deeplabcut", "sleap"])
def test_exports_land_on_the_dot_that_opencv_shows_and_come_back(tmp_path: Path, quarter_turns: int, kind: str) -> None:
    video, file = cropped_video(tmp_path / "clip.mov", quarter_turns), tmp_path / f"out{FORMATS[kind].suffix}"
    sleap = pytest.importorskip("sleap_io")
    (tracks := tracks_of_the_dot(video)).export(kind, file)
    if kind == "sleap":
        exported = sleap.load_slp(str(file), open_videos=False)[0].instances[0].numpy()[0]
    else:
        exported = np.loadtxt(file, delimiter=",", skiprows=3)[0, 1:3]
    assert tuple(exported) == dot_in(cv2.VideoCapture(video).read()[1])
    entry = only_entry(video)
    rows = read_labels(file, read_frames(entry, AS_IS)[1], entry).rows
    assert [rows.x[0], rows.y[0]] == tracks.xy[0, 0].tolist()


@pytest.mark.slow
def test_training_labels_land_on_the_dot_in_extracted_images_and_in_ours(tmp_path: Path) -> None:
    video, folder = cropped_video(tmp_path / "clip.mov", 0), tmp_path / "project/labeled-data/clip"
    folder.mkdir(parents=True)
    (config := tmp_path / "project/config.yaml").write_text("scorer: kim\nbodyparts: [dot]\n")
    cv2.imwrite(folder / "img0.png", cv2.VideoCapture(video).read()[1])
    tracks_of_the_dot(video).export("deeplabcut-labels", config, video=video, limit=2)
    rows = [line.split(",")[2:] for line in (folder / "CollectedData_kim.csv").read_text().splitlines()[3:]]
    assert len(rows) == 2
    assert [(float(x), float(y)) for _, x, y in rows] == [dot_in(cv2.imread(folder / image)) for image, _, _ in rows]
    assert "crop: 26, 306, 16, 216" in config.read_text()
