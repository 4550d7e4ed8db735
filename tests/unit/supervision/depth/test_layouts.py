"""Known depth in random layouts gives that depth, and a fault gives a refusal that names it; never another depth."""

import re
from dataclasses import replace

import numpy as np
import pytest

from everypoint.base.artifacts.runs.notes import notes_of
from everypoint.base.artifacts.video import write_video
from everypoint.config.depth import DepthFiles
from everypoint.data.video.frame_names import FrameNames
from everypoint.data.video.paths import natural_key
from everypoint.data.video.sources.discover import Entry, only_entry
from everypoint.errors import InputError
from everypoint.pipeline.stages import depth as stage
from everypoint.supervision.depth.file import FileDepth
from tests.stages import call
from tests.unit.data.video.sources.test_folders import files
from tests.unit.supervision.depth.videos import depth_of, frames_and_meta
from tests.unit.supervision.depth.writers import WRITERS, picture

FRAME_NAMES = ("{:05d}", "{}", "frame_{:04d}", "take2_{:03d}")
FAULTS = {  # and the words of their refusal
    "rotated": "rotated or transposed",
    "cropped": "shapes differ",
    "gap": "lacks the depth of frame|their numbers skip",
    "double rate": "cannot be matched|depth maps",
    "half rate": "lacks the depth of frame|numbered from 1|depth maps",
}


def read(path, meta, source=None, place=None, **options):
    backend = FileDepth(DepthFiles(folder=path and str(path), **options))
    backend.source = source
    return depth_of(backend, np.empty(0), meta, place).astype(float)


def remove_frame(folder, t, count):
    """Delete the files of one frame from every series."""
    series = {}
    for file in sorted(folder.iterdir(), key=lambda file: natural_key(file.name)):
        series.setdefault(re.sub("[0-9]+", "", file.name), []).append(file)
    victims = [own[t] for own in series.values() if len(own) == count]
    for file in victims:
        file.unlink()
    return bool(victims)


@pytest.mark.parametrize("seed", range(2 * len(WRITERS)))
def test_depth_is_read_right_or_refused(seed, tmp_path, monkeypatch):
    random, write = np.random.default_rng(seed), WRITERS[seed % len(WRITERS)]
    count, first, pattern = int(random.integers(9, 14)), int(random.integers(2)), random.choice(FRAME_NAMES)
    start, stride = int(random.integers(3)), int(random.integers(1, 3))
    used = np.arange(count)[start::stride][: random.integers(3, 14)]
    meta = frames_and_meta(len(used), (16, 32), start=start, stride=stride)[1]
    stems = [pattern.format(first + t) for t in range(2 * count)]
    if seed < len(WRITERS):
        source = Entry("clip", "images", files(tmp_path, *(f"clip/{stem}.jpg" for stem in stems[:count])) / "clip")
    else:  # a video file, from which ffmpeg has extracted images of these names
        source = Entry("clip", "video", tmp_path / "clip.mp4")
        monkeypatch.setattr(FrameNames, "count", count)
    truth = random.uniform(1, 8, (2 * count, 4, 8) if random.integers(2) else (2 * count, 8, 16)).astype(np.float32)

    (folder := tmp_path / "depth").mkdir()
    saved = write(folder, truth[:count], stems[:count])
    found, wanted = read(folder / saved.name, meta, source, **saved.options), truth[used]
    if saved.known == "order":
        assert all(np.corrcoef(1 / a.ravel(), 1 / b.ravel())[0, 1] > 0.999 for a, b in zip(found, wanted, strict=True))
    else:
        scale = np.median(found / wanted) if saved.known == "ratios" else 1
        assert 0.1 < scale < 10
        np.testing.assert_allclose(found, scale * wanted, rtol=2e-3)  # float16, and millimetres

    for fault in random.choice(list(FAULTS), 2, replace=False):
        depth = {
            "rotated": np.rot90(truth[:count], axes=(1, 2)),
            "cropped": truth[:count, :, : truth.shape[1]],
            "double rate": truth,
            "half rate": truth[: used[-1] if len(used) != used[-1] else used[-1] - 1],
        }.get(fault, truth[:count])
        (folder := tmp_path / fault).mkdir()
        saved = write(folder, np.ascontiguousarray(depth), stems[: len(depth)])
        if fault == "gap" and not remove_frame(folder, used[1], count):
            continue
        with pytest.raises(InputError, match=FAULTS[fault]):
            read(folder / saved.name, meta, source, **saved.options)


def recording(tmp_path, frames, maps):
    """Frames and 16-bit maps with these names. Map k is k + 1 metres away. Returns the source."""
    (tmp_path / "depth").mkdir()
    for k, stem in enumerate(maps):
        picture(tmp_path / "depth" / f"{stem}.png", np.full((2, 3), 1000 * (k + 1), np.uint16))
    return Entry("clip", "images", files(tmp_path, *(f"rgb/{stem}.jpg" for stem in frames)) / "rgb")


def test_a_gap_and_a_surplus_file_do_not_cancel_out(tmp_path):
    source = recording(tmp_path, range(6), [0, 1, 3, 4, 5, 6])
    with pytest.raises(InputError, match=r"6\.png cannot be matched to a frame, and it lacks the depth of frame 2;"):
        read(tmp_path / "depth", frames_and_meta(6)[1], source)


def test_incomplete_files_that_count_from_1_are_not_shifted(tmp_path):
    source = recording(tmp_path, range(8), [f"Image{t:04d}" for t in range(1, 7)])
    with pytest.raises(InputError, match="6 depth files for the 8 frames of clip: they are numbered from 1"):
        read(tmp_path / "depth", frames_and_meta(3, start=2)[1], source)


def test_a_gap_among_unused_frames_does_not_matter(tmp_path):
    source = recording(tmp_path, range(6), [0, 2, 3, 4, 5])
    assert read(tmp_path / "depth", frames_and_meta(3, stride=2)[1], source)[:, 0, 0].tolist() == [1, 2, 4]


def test_the_first_frames_alone_get_a_warning_because_another_rate_looks_the_same(tmp_path, caplog):
    source = recording(tmp_path, range(8), range(4))
    assert read(tmp_path / "depth", frames_and_meta(3)[1], source)[:, 0, 0].tolist() == [1, 2, 3]
    assert "wrong if their rates differ" in caplog.text


def test_maps_of_the_frames_in_use_count_in_order_unless_they_have_the_names_of_others(tmp_path, caplog):
    source, meta = recording(tmp_path, range(9), ["d0", "d1", "d2"]), frames_and_meta(3, start=1, stride=3)[1]
    assert read(tmp_path / "depth", meta, source)[:, 0, 0].tolist() == [1, 2, 3]
    assert "taken for the frames in use: 1 to 7" in caplog.text
    for file in list((tmp_path / "depth").iterdir()):
        file.rename(file.with_name(file.name[1:]))
    with pytest.raises(InputError, match="lacks the depth of frame 4, 7"):
        read(tmp_path / "depth", meta, source)


@pytest.mark.parametrize("stamp", [lambda s: f"{1305031102 + s:.6f}", lambda s: f"_{1618305031102 + 1000 * s:.14f}"])
def test_an_rgbd_camera_is_paired_by_time(stamp, tmp_path, caplog):
    """TUM RGB-D and RealSense. The depth sensor starts earlier, and drops a map."""
    frames = [stamp(0.9 + t / 30) for t in range(12)]
    source = recording(tmp_path, frames, [stamp(0.89 + t / 30) for t in (-2, -1, 0, 1, 3, 4, 5)])
    assert read(tmp_path / "depth", frames_and_meta(6)[1], source)[:, 0, 0].tolist() == [3, 4, 5, 5, 6, 7]
    assert f"the depth of {frames[2]} is missing" in caplog.text
    with pytest.raises(InputError, match=f"lacks the depth of frame {frames[8]}"):
        read(tmp_path / "depth", frames_and_meta(12)[1], source)


@pytest.mark.parametrize("names", [("{:05d}.jpg", "{:05d}.png"), ("frame{:06d}.jpg", "depth{:06d}.png")])
def test_depth_among_the_frames_needs_no_folder(names, tmp_path):
    for t in range(4):
        picture(tmp_path / names[0].format(t), np.full((16, 24, 3), (9, 90, 200), np.uint8))
        picture(tmp_path / names[1].format(t), np.full((16, 24), 1000 * (t + 1), np.uint16))
    assert read(None, frames_and_meta(4)[1], only_entry(tmp_path), tmp_path)[:, 0, 0].tolist() == [1, 2, 3, 4]


def test_videos_with_numbers_as_names_find_their_stacks_but_a_frame_is_no_stack(tmp_path):
    meta, depth = replace(frames_and_meta(3)[1], name="01"), np.arange(1.0, 4)[:, None, None] * np.ones((4, 6))
    for folder in ("stacks", "frames"):
        (tmp_path / folder).mkdir()
    for number in range(3):
        np.save(tmp_path / "stacks" / f"{number:02d}.npy", depth * (1 if number == 1 else 2))
        np.save(tmp_path / "frames" / f"{number:02d}.npy", depth[number])
    for folder in ("stacks", "frames"):
        assert read(tmp_path / folder, meta)[:, 0, 0].tolist() == [1, 2, 3]


def test_maps_may_have_the_shape_of_the_original_or_of_resized_frames(tmp_path):
    meta = replace(frames_and_meta(1, (32, 32))[1], original_height=480, original_width=854)
    for size in ((256, 256), (518, 924), (288, 512), (328, 584)):  # resized; Depth Anything; MonST3R; MegaSaM
        np.save(tmp_path / "0.npy", np.ones(size, np.float16))
        assert read(tmp_path, meta).shape == (1, 32, 32)
    np.save(tmp_path / "0.npy", np.ones((480, 640), np.float16))
    with pytest.raises(InputError, match="is 640x480, but the frames are 854x480: their shapes differ"):
        read(tmp_path, meta)


def test_the_stage_leaves_its_warnings_for_the_terminal_and_the_report(tmp_path, monkeypatch):
    source, (frames, meta), video = recording(tmp_path, range(4), range(2)), frames_and_meta(2), tmp_path / "results"
    for t in range(2):
        np.save(tmp_path / "depth" / f"{t}.npy", np.ones((2, 3)))
    write_video(video / "frames", lambda keep: [*map(keep, frames), meta][-1])
    monkeypatch.setattr(stage, "prepare", lambda device, _: device)  # it would set the threads of other tests
    paths = {"frames": str(video / "frames/frames.npy"), "output": str(video / "depth/key/depth.npy")}
    options = DepthFiles(folder="depth")
    call(stage, **paths, options=options, device="cpu", threads=1, files=[tmp_path / "depth"], entry=source)
    series, rate = notes_of(video)
    assert "0.npy, and not from those like 0.png" in series
    assert "has 2 files, and clip has 4 frames" in rate
