"""Recordings that are still being written."""

import os

import numpy as np
import pytest

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames, stream_frames
from everypoint.data.video.lazy import LazyFrames
from everypoint.data.video.sources.content import content_of
from everypoint.data.video.sources.discover import only_entry
from everypoint.data.video.sources.growth import snapshot_of
from everypoint.errors import InputError
from everypoint.pipeline.stages.framework.expected_files import ExpectedFiles
from tests.unit.data.video.clips import encode, pattern

H264 = "-c:v", "libx264", "-pix_fmt", "yuv420p", "-g", "5"


def expected(path):
    """What jobs expect that read a part of a source, and all of it."""
    return [ExpectedFiles([path], content_of([path]), None, snapshot_of([path]), has_end) for has_end in (True, False)]


def test_a_job_reads_the_start_of_a_growing_file_but_not_of_a_replaced_one(tmp_path):
    (path := tmp_path / "cam.ts").write_bytes(b"first")
    part, whole = expected(path)
    whole.check()
    path.write_bytes(b"first and more")
    part.check()
    with pytest.raises(InputError, match=r"unfinished.*--max-frames"):
        whole.check()
    path.write_bytes(b"another and longer one")
    with pytest.raises(InputError, match="has changed"):
        part.check()


def test_the_same_holds_for_a_folder_of_photos(tmp_path):
    def shoot(number, data=b"photo"):
        (path := tmp_path / f"{number}.jpg").write_bytes(data)
        os.utime(path, (number, number))

    for number in range(3):
        shoot(number)
    part, _ = expected(tmp_path)
    shoot(3)
    part.check()
    shoot(0, b"edited")
    with pytest.raises(InputError, match="has changed"):
        part.check()


@pytest.mark.slow
def test_frames_are_read_again_while_the_file_grows_and_a_warning_calls_it_unfinished(tmp_path):
    data = encode(path := tmp_path / "cam.ts", pattern(40), *H264).read_bytes()
    path.write_bytes(data[: len(data) // 2])
    frames, meta = read_frames(entry := only_entry(path), FramesOptions(max_frames=8, on_cut="ignore"))
    lazy = LazyFrames(entry, meta)
    with open(path, "ab", buffering=0) as camera:
        rest = (data[at : at + 1] for at in range(len(data) // 2, len(data)))
        meta = stream_frames(entry, FramesOptions(on_cut="ignore"), lambda _: camera.write(next(rest)))
    assert "unfinished" in meta.warnings[0]
    np.testing.assert_array_equal(lazy[6], frames[6])


def test_an_mp4_without_its_index_is_unfinished_and_to_be_kept(tmp_path):
    data = encode(path := tmp_path / "cam.mp4", pattern(4), *H264).read_bytes()
    path.write_bytes(data[: data.index(b"moov") - 4])
    with pytest.raises(InputError, match=r"cam\.mp4 is unfinished.*keep it"):
        read_frames(only_entry(path), FramesOptions())
