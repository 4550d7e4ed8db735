"""A transport stream that has lost packets tells which frames are missing."""

import numpy as np
import pytest

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.reader import Reader
from everypoint.data.video.sources.discover import only_entry
from tests.unit.data.video.clips import run

PACKET = 188
PICTURE = "-f", "lavfi", "-i", "testsrc=s=96x64:r=25:d=1.2,format=yuv420p"


def without(path, lost):
    """A copy without the packets of these frames, in the order in which they are stored."""
    packets = np.fromfile(path, np.uint8).reshape(-1, PACKET)
    numbers = (packets[:, 1:3] == (0x41, 0)).all(1).cumsum() - 1
    packets[~np.isin(numbers, lost)].tofile(copy := path.with_name("lossy.ts"))
    return only_entry(copy)


@pytest.fixture(scope="module")
def whole(tmp_path_factory):
    return run(tmp_path_factory.mktemp("ts") / "a.ts", *PICTURE, "-c:v", "libx264", "-g", "10", "-bf", "0")


@pytest.mark.slow
@pytest.mark.parametrize("chosen", [{}, {"start": 2, "stride": 2}])
def test_the_warning_names_the_frames(whole, chosen):
    entry = without(whole, [13, 14, 15, 24])
    options = FramesOptions(on_cut="ignore", **chosen)
    reader = Reader(entry, options)
    reader.close()
    for meta in (read_frames(entry, options)[1], reader.meta):
        assert "3 after frame 12 (0.48 s)" in " ".join(meta.warnings)
        assert "1 after frame 20 (0.92 s)" in " ".join(meta.warnings)


@pytest.mark.slow
@pytest.mark.parametrize("codec, b_frames", [("libx264", "0"), ("libx264", "2"), ("mpeg2video", "2"), ("libx265", "2")])
def test_no_loss_is_silent(codec, b_frames, tmp_path):
    path = run(tmp_path / "a.ts", *PICTURE, "-c:v", codec, "-g", "10", "-bf", b_frames)
    options = FramesOptions(on_cut="ignore")
    assert not read_frames(only_entry(path), options)[1].warnings
    for first, count in np.random.default_rng(0).integers(1, (24, 4), (6, 2)):
        meta = read_frames(without(path, range(first, first + count)), options)[1]
        has_gap = np.diff(meta.timestamps).max() > 0.05  # otherwise the loss has spoilt all later frames
        assert ("frames are missing" if has_gap else f"{meta.frames} frames are used") in " ".join(meta.warnings), (
            first,
            count,
            meta.timestamps,
        )


def test_a_rate_that_varies_is_no_loss(tmp_path):
    path = run(tmp_path / "a.ts", *PICTURE, "-vf", "setpts=N+floor(N*N/12)", "-fps_mode", "passthrough")
    assert not read_frames(only_entry(path), FramesOptions(on_cut="ignore"))[1].warnings
