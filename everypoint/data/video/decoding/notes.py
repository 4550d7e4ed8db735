"""Sentences about what is unusual in a video file, or wrong with it."""

import numpy as np

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.colours import HDR
from everypoint.data.video.decoding.containers import JOINABLE, TRANSPORT_STREAMS
from everypoint.data.video.decoding.ffmpeg import Stream
from everypoint.data.video.decoding.pixels import size_text
from everypoint.data.video.decoding.process import Log
from everypoint.errors import some

JITTER_FRAMES = 0.25  # by which a step of a constant rate may be off
MIN_STEADY_SHARE = 0.7  # of the steps; with fewer, the rate varies and a long step is no loss


def format_notes(stream: Stream) -> list[str]:
    """Sentences about pixels that are not square, and about HDR."""
    shape = "its pixels are not square; points count the stored pixels, and measures and videos follow the shown shape"
    notes = [] if stream.pixel_aspect == 1 else [shape]
    if hdr := HDR.get(stream.colours.transfer):
        notes.append(f"it is HDR ({hdr}); its frames, and the videos and images made from them, are tone-mapped to SDR")
    return notes


def size_notes(log: Log, stream: Stream) -> list[str]:
    """A sentence about frames whose size is not that of the first."""
    sizes = {(width, height) if stream.turned else (height, width) for height, width in log.sizes}
    rows, columns = stream.crop.around((0, 0))  # the decoder notes the sizes before the crop
    others = sorted({(height - rows, width - columns) for height, width in sizes} - {stream.size})
    if not others:
        return []
    first = size_text(stream.size)
    change = f"its size changes midway, from {first} to {some([size_text(size) for size in others], 3)}"
    return [f"{change}; these frames are fitted into {first}, in whose pixels all points are given"]


def damage(log: Log, stream: Stream, times: list[float], options: FramesOptions) -> list[str]:
    """Sentences about missing or damaged frames."""
    if log.reason():
        return [f"the file is damaged; {len(times)} frames are used (FFmpeg: {log.reason()})"]
    if log.damaged:
        return [f"the file is damaged; {log.damaged} of its frames have decoding errors"]
    if len(times) == options.max_frames or len(times) < 2:
        return []
    end = times[-1] + 2 * (times[-1] - times[0]) / (len(times) - 1)
    length = (stream.duration or 0.0) - 0.01  # it is rounded
    short = not stream.audio and stream.container not in JOINABLE and end < 0.9 * length
    if stream.cut_off or short:  # with sound we cannot tell, because it may be longer than the video
        return [f"the file is incomplete; the {len(times)} frames up to {times[-1]:.2f} s are used"]
    return []


def gap_notes(stream: Stream, times: list[float], options: FramesOptions) -> list[str]:
    """A sentence about gaps in the times of a transport stream. Decoders do not notice that whole frames are lost."""
    steps = np.diff(times)
    if stream.container not in TRANSPORT_STREAMS or len(steps) < 2 or (usual := np.median(steps)) <= 0:
        return []
    missing = (steps / usual - 1) * options.stride
    gaps = np.flatnonzero(missing > 1 - JITTER_FRAMES)
    if not len(gaps) or np.mean(abs(missing) < JITTER_FRAMES) < MIN_STEADY_SHARE:
        return []
    places = [f"{missing[t]:.0f} after frame {options.start + t * options.stride} ({times[t]:.2f} s)" for t in gaps]
    return [f"frames are missing, perhaps because packets were lost: {some(places, 5)}; the others keep their times"]
