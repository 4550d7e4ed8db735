"""Written videos keep alpha, colours and the step with their sound; ``tests/unit/test_round_trip.py`` mixes these."""

import numpy as np
import pytest

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.reader import Reader
from everypoint.data.video.sources.discover import only_entry
from everypoint.data.video.sources.recording import joined_entry
from everypoint.data.video.writing.encode import write_as_played, write_like_source
from tests.unit.data.video.clips import encode, run
from tests.unit.data.video.player import play

PICTURE = "-f", "lavfi", "-i", "color=gray:s=32x32:r=25:d=1"
BEEP = "-f", "lavfi", "-i", "aevalsrc='sin(3000*t)*between(t,0.5,0.55)':d=4.2"


def copied(path, suffix=".mp4"):
    entry = only_entry(path)
    frames, meta = read_frames(entry, FramesOptions())
    if suffix != ".mp4":
        frames = np.insert(frames, 3, 255, axis=3)
    write_like_source(copy := path.with_name("copy" + suffix), frames, meta, entry)
    return play(copy)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("suffix, codec", [(".mov", "prores (4444)"), (".webm", "vp9")])
def test_straight_alpha_comes_back_at_an_odd_size(suffix, codec, tmp_path):
    frames = np.full((3, 33, 321, 4), (29, 200, 29, 0), np.uint8)
    frames[..., 3] = np.arange(-32, 289).clip(0, 255)
    write_as_played(path := tmp_path / f"a{suffix}", frames, 25, {})
    found = play(path)
    assert f"Video: {codec}" in found.log
    assert found.tags == ("bt709", "bt709")
    assert abs(found.frames - frames).max() <= 3  # both codecs are lossy
    assert (found.frames[:, :, [0, -1], 3] == (0, 255)).all()


@pytest.mark.slow
@pytest.mark.parametrize("suffix", [".mp4", ".mov", ".webm"])
def test_a_held_frame_stays_in_step_with_the_sound(suffix, tmp_path):
    held = "-vf", "trim=end_frame=6,setpts='if(lt(N,5),N,100)'", "-fps_mode", "passthrough"
    found = copied(run(tmp_path / "a.mp4", *PICTURE, *BEEP, *held), suffix)
    assert found.times == pytest.approx([0, 0.04, 0.08, 0.12, 0.16, 4], abs=0.001)
    assert found.beeps == pytest.approx([0.5], abs=0.01)


@pytest.mark.slow
def test_the_sound_goes_on_while_the_last_frame_is_held(tmp_path):
    uneven = "-vf", "trim=end_frame=3,setpts=N*N", "-fps_mode", "passthrough"
    assert copied(run(tmp_path / "a.mkv", *PICTURE, *BEEP, *uneven)).beeps == pytest.approx([0.5], abs=0.01)


@pytest.mark.slow
@pytest.mark.parametrize("suffix", [".ts", ".mpg", ".mp4", ".mkv", ".flv"])
@pytest.mark.parametrize("late, beep", [("setpts=PTS+0.32/TB;anull", 0.18), ("null;asetpts=PTS+0.32/TB", 0.82)])
def test_streams_that_start_at_different_times_stay_in_step(suffix, late, beep, tmp_path, caplog):
    path = run(tmp_path / f"a{suffix}", *PICTURE, *BEEP, "-filter_complex", late, "-fps_mode", "passthrough")
    assert copied(path).beeps == pytest.approx([beep], abs=0.02)  # half a frame
    assert not caplog.text


@pytest.mark.slow
def test_joined_recordings_have_no_sound_that_is_out_of_step(tmp_path):
    path = run(tmp_path / "a.ts", *PICTURE, *BEEP)
    path.write_bytes(2 * path.read_bytes())
    assert copied(path).beeps == pytest.approx([0.5], abs=0.02)


@pytest.mark.slow
@pytest.mark.parametrize(("start", "beeps"), [(0, [0.5, 2.5]), (10, [0.1, 2.1]), (30, [1.3])])
def test_a_recording_in_several_files_keeps_its_sound_even_after_a_silent_one(tmp_path, start, beeps):
    sounds = (*BEEP, "-t", "1"), (), BEEP
    entry = joined_entry([run(tmp_path / f"{n}.mp4", *PICTURE, *sound) for n, sound in enumerate(sounds)])
    write_like_source(tmp_path / "copy.mp4", *read_frames(entry, FramesOptions(start=start)), entry)
    assert play(tmp_path / "copy.mp4").beeps == pytest.approx(beeps, abs=0.02)


def hdr(path, colours, transfer, white_nits=203):
    """Stripes of these BT.709 colours, 16 px wide, as a phone stores them."""
    frames = np.tile(np.uint8(colours).repeat(16, 0), (2, 16, 1, 1))
    convert = f"zscale=tin=bt709:pin=bt709:rin=pc:t={transfer}:p=bt2020:m=bt2020nc:r=tv:npl={white_nits}"
    return only_entry(encode(path, frames, "-vf", f"format=gbrp,{convert},format=yuv420p10le", "-c:v", "ffv1"))


@pytest.mark.slow
@pytest.mark.parametrize("transfer, name", [("arib-std-b67", "HLG"), ("smpte2084", "PQ")])
def test_hdr_is_tone_mapped_with_a_note(transfer, name, tmp_path):
    colours = [(60, 190, 60), (180, 120, 100), (40, 40, 40), (0, 0, 0)]
    entry = hdr(tmp_path / "a.mkv", colours, transfer)
    frames, meta = read_frames(entry, FramesOptions())
    assert abs(frames[1, 8, 8::16] - np.array(colours)).max() <= 3
    (note,) = meta.warnings
    assert name in note
    reader = Reader(entry, FramesOptions())
    reader.close()
    assert reader.meta.warnings == [note]


@pytest.mark.slow
def test_highlights_keep_their_order(tmp_path):
    entry = hdr(tmp_path / "a.mkv", [(grey,) * 3 for grey in (130, 160, 200, 255)], "smpte2084", white_nits=1000)
    greys = read_frames(entry, FramesOptions())[0][0, 8, 8::16, 1].astype(int)
    assert (np.diff(greys) > 2).all()
    assert greys[-1] >= 253
