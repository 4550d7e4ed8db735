"""A written video equals its source wherever nothing was drawn, for seeded kinds of sources and every writer.

ffmpeg alone makes the sources, and tells what a player shows of them and of the results. HDR is compared with the SDR
video from which ffmpeg has made it.
"""

import math
from types import SimpleNamespace

import numpy as np
import pytest

import everypoint
from everypoint.applications.segmentation.objects import Objects
from everypoint.applications.segmentation.views import CERTAIN, packed
from everypoint.data.video.sources.discover import only_entry
from everypoint.pipeline.stages import frames as frames_stage
from everypoint.pipeline.stages.applications import overlay as overlay_stage
from tests.stages import call
from tests.unit.data.video.clips import encode, run
from tests.unit.data.video.player import play

pytestmark = pytest.mark.slow

SEEDS = 6
FRAMES = 8
LEVELS = 3  # of 255: one step of 8-bit chroma is two levels of blue
BEEP_SECONDS = 0.015  # a frame has 0.04
HDR = "arib-std-b67", "smpte2084"
CHOICES = {
    "matrix": ["bt709", "smpte170m", "bt2020nc"],
    "range": ["tv", "pc"],
    "tags": [
        ("bt709", "bt709"), ("smpte170m", "smpte170m"), ("smpte432", "iec61966-2-1"), ("bt2020", "bt2020-10"),
        *(("bt2020", transfer) for transfer in HDR),
    ],
    "pixels": ["yuv420p", "yuv420p10le", "yuv422p10le", "yuv444p"],
    "max_side": [96, 480],
    "rotation": [0, 90, 180, 270],
    "aspect": ["1", "4/3"],
    "container": [".mp4", ".mov", ".mkv", ".ts"],
    "clock": ["N/25", "N/25+3*gte(N,6)", "N/25+0.012*sin(N*N)"],
    "sound": [None, (0, 0), (0.3, 0), (0, 0.1)],  # seconds at which picture and sound start
    "part": [(0, 1), (2, 1), (1, 2)],  # start and stride
}  # fmt: skip


def drawn(seed):
    """One value of each choice. Every value occurs among ``SEEDS`` successive seeds."""
    rng = np.random.default_rng(seed // SEEDS)
    places = {name: rng.permutation(SEEDS)[seed % SEEDS] for name in CHOICES}
    return SimpleNamespace(**{name: values[places[name] % len(values)] for name, values in CHOICES.items()})


def picture(rng):
    """Three by three fields: texture in the middle, and in the corners colours, of which one counts the frames."""
    fields = np.tile(rng.integers(60, 190, (3, 3, 3), np.uint8), (FRAMES, 1, 1, 1))  # tone mapping keeps these
    fields[:, 0, 0] = 60 + 16 * np.arange(FRAMES)[:, None]
    fields[:, 0, 2] = 60, 190, 60
    frames = fields.repeat(48, 1).repeat(64, 2)
    frames[:, 48:96, 64:128] = rng.integers(40, 190, (12, 16, 1)).repeat(4, 0).repeat(4, 1)
    return frames


def write_source(path, frames, kind, transfer):
    primaries = kind.tags[0]
    if transfer in HDR:
        colours = f"format=gbrp,zscale=tin=bt709:pin=bt709:rin=pc:t={transfer}:p=bt2020:m=bt2020nc:r={kind.range}"
        colours += ":npl=203,format=yuv420p10le"
    elif transfer:
        colours = f"scale=out_color_matrix={kind.matrix}:out_range={kind.range},format={kind.pixels}"
        colours += f",setparams=color_primaries={primaries}:color_trc={transfer}"
    else:
        colours = "format=yuv444p10le,setparams=color_primaries=bt709:color_trc=bt709"
    picture_start, sound_start = kind.sound or (0, 0)
    beep = picture_start + 0.2 - sound_start
    tone = f"aevalsrc='sin(3000*t)*between(t,{beep},{beep + 0.05})':d=1"
    sound = ["-f", "lavfi", "-i", tone, "-af", f"asetpts=PTS+{sound_start}/TB", "-c:a", "aac"] if kind.sound else []
    filters = f"{colours},setsar={kind.aspect},settb=1/1000,setpts='({picture_start}+{kind.clock})/TB'"
    options = "-vf", filters, "-fps_mode", "passthrough", "-enc_time_base:v", "1:1000", "-c:v", "libx264", "-qp", "0"
    upright = encode(path.with_stem("upright"), frames, *sound, *options, fps="25")
    return run(path, "-display_rotation", str(kind.rotation), "-i", str(upright), "-c", "copy")


def corners(frames):
    """The colours [T, 4, 3] of the fields in the corners, away from their edges."""
    rows, columns = (np.array_split(np.arange(side), 9)[1::6] for side in frames.shape[1:3])
    return np.stack([np.median(frames[:, y][:, :, x, :3], (1, 2)) for y in rows for x in columns], 1)


@pytest.fixture(scope="module", params=range(SEEDS))
def source(request, tmp_path_factory):
    kind = drawn(request.param)
    frames = picture(np.random.default_rng(request.param))
    path = write_source(tmp_path_factory.mktemp("source") / f"clip{kind.container}", frames, kind, kind.tags[1])
    shown = play(write_source(path.with_stem("sdr"), frames, kind, None) if kind.tags[1] in HDR else path)
    assert len(shown.frames) == FRAMES
    assert len(shown.beeps) == bool(kind.sound)
    start, stride = kind.part
    expected = shown._replace(
        frames=shown.frames[start::stride],
        times=shown.times[start::stride] - shown.times[start],
        beeps=[beep - shown.times[start] for beep in shown.beeps],
    )
    options = {"start": start, "stride": stride, "max_side": kind.max_side}
    clip = everypoint.open_clip(path, "quick", **options)
    height, width = expected.frames.shape[1:3]
    tracks = clip.track([(0, width / 2 + x, height / 2 + y) for x in (-12, 12) for y in (-12, 12)])
    return SimpleNamespace(kind=kind, entry=only_entry(path), options=options, clip=clip, tracks=tracks, shown=expected)


def check(path, source, *, resized=False, sound=True, tags=True, colours=True):
    found = play(path)
    shown = source.shown
    assert found.times == pytest.approx(shown.times, abs=0.002), source.kind
    assert found.beeps == pytest.approx(shown.beeps if sound else [], abs=BEEP_SECONDS), source.kind
    shapes = [video.aspect * video.frames.shape[2] / video.frames.shape[1] for video in (found, shown)]
    assert math.isclose(*shapes, rel_tol=0.02), source.kind
    assert resized or found.frames.shape == shown.frames.shape, source.kind
    assert not tags or found.tags == shown.tags, source.kind
    assert not colours or abs(corners(found.frames) - corners(shown.frames)).max() <= LEVELS, source.kind


def middle(size):
    mask = np.zeros(size, bool)
    mask[size[0] * 2 // 5 : size[0] * 3 // 5, size[1] * 2 // 5 : size[1] * 3 // 5] = True
    return mask


def test_paint(source, tmp_path):
    paint = middle(source.clip.meta.original_size)[..., None] * np.uint8([255, 120, 0, 255])
    source.clip.propagate(paint).save(tmp_path / "out")
    check(tmp_path / "out" / "video.mp4", source)


def objects_of(source, mask):
    meta = source.clip.meta
    return Objects(meta, {1: "thing"}, {1: [packed(np.where(mask, CERTAIN, -CERTAIN))] * meta.frames}, source.entry)


def test_masks(source, tmp_path):
    objects_of(source, middle(source.clip.meta.size)).save(tmp_path, cutouts=False)
    check(tmp_path / "masks" / "video.mp4", source)


def test_cut_out_images(source, tmp_path):
    objects_of(source, ~middle(source.clip.meta.size)).save(tmp_path)
    last = play(max((tmp_path / "cutout").glob("*.png")))
    assert abs(corners(last.frames) - corners(source.shown.frames[-1:])).max() <= LEVELS, source.kind


@pytest.mark.parametrize("kind, name", [("prores", "a.mov"), ("webm", "a.webm")])
def test_cut_out_videos(source, kind, name, tmp_path):
    objects_of(source, ~middle(source.clip.meta.size)).export(path := tmp_path / name, kind)
    check(path, source)


def test_stabilised_video(source, tmp_path):
    source.tracks.export("stabilised-video", tmp_path / "a.mp4", video=source.entry.path)
    check(tmp_path / "a.mp4", source)


def test_overlays_of_the_workflow(source, tmp_path):
    call(frames_stage, entry=source.entry, options=source.options, output=(frames := str(tmp_path / "frames.npy")))
    source.tracks.save(tracks := str(tmp_path / "tracks.npz"))
    call(overlay_stage, tracks=tracks, options={}, frames=frames, entry=source.entry, output=tmp_path / "overlay.mp4")
    check(tmp_path / "overlay.mp4", source, resized=True)
    check(tmp_path / "trails.mp4", source, resized=True, sound=False, colours=False)  # dimmed on purpose


def test_overlay_of_python(source, tmp_path):
    source.tracks.draw(tmp_path / "a.mp4")
    check(tmp_path / "a.mp4", source, resized=True, sound=False, tags=False)  # tracks have frames, but not their file


def test_the_green_of_shrunk_hd_video_stays(tmp_path):
    frames = picture(np.random.default_rng(0))[:2]
    frames[:, :48] = 29, 200, 29
    path = encode(tmp_path / "a.mp4", frames, "-vf", "scale=out_color_matrix=bt709,format=yuv420p")
    everypoint.open_clip(path, max_side=96).propagate(middle(frames.shape[1:3]), mask_method="motion").save(
        tmp_path / "out"
    )
    assert abs(corners(play(tmp_path / "out" / "video.mp4").frames)[:, :2] - (29, 200, 29)).max() <= LEVELS
