"""A range has the pixels of a full decode, and is read and identified without the rest of its file."""

import numpy as np
import pytest

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.decoding.frame_stream import FrameStream
from everypoint.data.video.sources import identity
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.listing import Listing
from everypoint.errors import InputError
from tests.unit.data.video.clips import encode, pattern
from tests.unit.data.video.containers import append_video

CODECS = {
    "h264.mp4": "-c:v libx264 -g 12",
    "open-gop.mkv": "-c:v libx264 -x264-params keyint=12:open-gop=1:b-adapt=0:bframes=4",
    "av1.mp4": "-c:v libsvtav1 -g 2 -preset 12",
    "hevc.mp4": "-c:v libx265 -x265-params keyint=12:log-level=none",
    "uneven.webm": "-c:v libvpx-vp9 -g 12 -cpu-used 8 -vf setpts=N+trunc(N/7) -fps_mode passthrough",
    "h264.ts": "-c:v libx264 -g 12",
}


def read(path, stride=1, **listed):
    listing = Listing(**listed)
    options = FramesOptions(stride=stride, on_cut="ignore", **listing.frame_options(0, stride, None))
    return *read_frames(entry := Entry("a", "video", path, listing=listing), options), entry, options


@pytest.mark.parametrize("name", ["h264.mp4", *(pytest.param(name, marks=pytest.mark.slow) for name in [*CODECS][1:])])
def test_a_seek_gives_the_frames_of_a_full_decode(tmp_path, monkeypatch, name):
    path = encode(tmp_path / name, pattern(100, 64, 64), *CODECS[name].split(), "-pix_fmt", "yuv420p")
    (whole, about, *_), skipped, start_decoder = read(path), [], FrameStream.__iter__
    monkeypatch.setattr(FrameStream, "__iter__", lambda self: skipped.append(self.first) or start_decoder(self))
    monkeypatch.setattr(identity, "sha256_of", None)
    for start, end, stride in (0, 5, 1), (47, 62, 3), (60, 64, 1), (93, 100, 1):
        frames, meta, entry, options = read(path, stride, start=start, end=end)
        assert np.array_equal(frames, whole[start:end:stride])
        assert (meta.timestamps, meta.warnings) == (about.timestamps[start:end:stride], [])
        again = identity.read_hashed_range(entry, meta.source_hash, options)
        assert np.array_equal(again, frames) or (
            again is None and name.endswith(".ts")
        )  # which has no index to seek by
    assert np.array_equal(read(path, start_time=about.timestamps[70], end_time=about.timestamps[75])[0], whole[70:75])
    assert not any(skipped)


@pytest.mark.slow
def test_a_range_notices_only_its_own_changes(tmp_path):
    path, codec = tmp_path / "a.mp4", ("-pix_fmt", "yuv420p")
    append_video(path, pattern(10), codec)
    frames, meta, entry, options = read(path, start=3, end=10)
    content = identity.part_content(entry, options)
    append_video(path, pattern(10, seed=1), codec)
    assert identity.part_content(entry, options) == content
    assert np.array_equal(identity.read_hashed_range(entry, meta.source_hash, options), frames)
    encode(path, pattern(10, seed=2), *codec)
    assert identity.part_content(entry, options) != content
    assert identity.read_hashed_range(entry, meta.source_hash, options) is None


@pytest.mark.parametrize("name", ["a.mp4", "without-times.h264"])
def test_ranges_that_do_not_fit_their_video(tmp_path, name):
    path = encode(tmp_path / name, pattern(30), "-c:v", "libx264", fps="25")
    for listed in ({"start": 24, "end": 31}, {"start_time": 1.0, "end_time": 2.0}):
        assert "beyond the 30 frames" in " ".join(read(path, **listed)[1].warnings)
    with pytest.raises(InputError, match="starts at frame 40, beyond"):
        read(path, start=40, end=50)
    with pytest.raises(InputError, match="0.4 s is frame 10 .* not frame 24; set lists.unit"):
        read(path, start=24, end=28, start_time=0.4)
