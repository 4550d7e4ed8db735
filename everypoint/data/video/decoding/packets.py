"""The times and keyframes of a video, from its packets: thousands of frames are known before one is decoded."""

from __future__ import annotations

import bisect
import itertools
from dataclasses import dataclass, field, replace
from fractions import Fraction
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.decoding.containers import JOINABLE
from everypoint.data.video.decoding.ffmpeg import STORED_TIMES, Stream

_KEY, _CORRUPT, _DISCARD = 1, 2, 4  # AV_PKT_FLAG_* in ffmpeg's libavcodec/packet.h
_NO_TIME = 2**62  # ffmpeg prints the smallest number for a missing time
_LEADING = 4  # frames that are stored after a keyframe, but may be shown before it and need the one before
# Options that list packets without decoding them; see ffmpeg's muxer framecrc.
_LIST = ("-c", "copy", "-copyinkf", "-copypriorss", "1", "-avoid_negative_ts", "disabled", "-f", "framecrc", "pipe:1")
_MAX_REORDERED = 32  # frames by which a reference may be shown after a frame that needs it
_GAP = 10  # seconds; in JOINABLE containers a sequential read closes longer gaps (dts_delta_threshold), a jump cannot
_THEORA_HEADER = 42  # bytes of the packet that starts a stream, and so each further one of a chain
_GUESSED = ("mpeg video", "h264", "hevc", "mjpeg")  # store no times, and ffmpeg guesses other ones after a jump
# The types of NAL units that hold pictures. Joining files without encoding them inserts other units into the packets.
_PICTURE_UNITS = {"h264": "1-5", "hevc": "0-31"}
_MARGIN_SECONDS = 1.0  # around a range, in which its reordered packets lie


@dataclass(frozen=True)
class FrameIndex:
    """All frames of a video in the order in which they are shown."""

    stamps: list[int]  # microseconds, as FrameStream reports them
    keys: list[int]  # the frames at which decoding can start
    reordered: bool  # whether frames are stored in another order than shown
    lead: int = 0  # frames by which ``keys`` lie behind the packets of the keyframes
    # int64 [frames, 3]: the place of each frame's packet in the order of decoding, its size and its checksum
    packets: np.ndarray = field(default_factory=lambda: np.empty((0, 3), np.int64), compare=False, repr=False)

    def checksums_for(self, first: int, last: int) -> list[list[int]]:
        """The sizes and checksums of the packets that are decoded for the frames from ``first`` to ``last``."""
        key = self.key(first)
        nearby = self.packets[key : last + 1 + _MAX_REORDERED]
        return nearby[nearby[:, 0] <= self.packets[key : last + 1, 0].max(), 1:].tolist()

    def key(self, number: int, back: int = 0) -> int:
        """The keyframe from which frame ``number`` can be decoded, or one that is ``back`` keyframes before it."""
        place = bisect.bisect_right(self.keys, number) - 1 - back
        return self.keys[place] if place >= 0 else 0

    def seek(self, number: int, back: int = 0, late: float = 0.0, lead: int = 0) -> tuple[float, float] | None:
        """Where to jump to for a frame, and the time from which frames count, in seconds; None for the start.

        Args:
            number: the first frame needed.
            back: keyframes before the right one to start from.
            late: how much earlier (seconds) than asked for ffmpeg will start to search.
            lead: frames before the first one that must be decoded as well.
        """
        key = self.key(number - lead, back)
        if key == 0:
            return None
        key -= self.lead
        after = self.stamps[key + 1] if key + 1 < len(self.stamps) else self.stamps[key] + 1000
        return (self.stamps[key] + after) / 2e6 + late, (self.stamps[number - 1] + self.stamps[number]) / 2e6


class _Packet(NamedTuple):
    dts: int
    pts: int
    flags: int
    size: int
    checksum: int


def frame_index(stream: Stream) -> FrameIndex | None:
    """Read the packets of a video; None unless each of them surely gives one frame with a time of its own."""
    return _ordered(*_packets(stream))


def range_index(stream: Stream, between: tuple[float, float] | None = None) -> FrameIndex | None:
    """Like :func:`frame_index`, with checksums that survive when the file is joined with others.

    With ``between``, only the packets around these two times in seconds are read, and frames count from the first.
    """
    units = _PICTURE_UNITS.get(stream.codec)
    options = ["-bsf:v", f"filter_units=pass_types={units}"] if units else []
    if between is None:
        return _ordered(*_packets(stream, *options))
    options += ["-to", f"{between[1] + _MARGIN_SECONDS:.6f}"]
    return _ordered(*_packets(stream, *options, second=max(0.0, between[0] - _MARGIN_SECONDS)))


def index_of(stream: Stream, meta: VideoMeta, known: FrameIndex | None = None) -> FrameIndex | None:
    """The index of a video that has been decoded before; None unless it has the times that decoding gave.

    AVI and MPEG files with B-frames store only the times of decoding. Frames are shown a fixed time later.
    An index that is ``known`` already is only validated.
    """
    packets, unit = ([], Fraction(0)) if known else _packets(stream)
    index = known or _ordered(packets, unit)
    if index is None and (decoded := _ordered([packet._replace(pts=packet.dts) for packet in packets], unit)):
        keys = [key + _LEADING if key else 0 for key in decoded.keys if key + _LEADING < len(decoded.stamps)]
        delay = round(meta.timestamps[0] * 1e6) - decoded.stamps[min(meta.start, len(decoded.stamps) - 1)]
        index = FrameIndex([stamp + delay for stamp in decoded.stamps], keys, reordered=True, lead=_LEADING)
    stamps = index.stamps[meta.start :: meta.stride][: meta.frames] if index else []
    if index is None or len(stamps) != meta.frames or np.abs(np.divide(stamps, 1e6) - meta.timestamps).max() > 2e-6:
        return None
    exact = list(index.stamps)  # the sum of two rounded times may be a microsecond off
    exact[meta.start : meta.start + meta.frames * meta.stride : meta.stride] = [round(t * 1e6) for t in meta.timestamps]
    return replace(index, stamps=exact)


def clock_leaps(stream: Stream) -> bool:
    """Whether ffmpeg repairs the times of this video when it decodes it, because they restart or leap."""
    return stream.container in JOINABLE and _is_joined(stream, *_listed(stream))


def _packets(stream: Stream, *options: str, second: float = 0.0) -> tuple[list[_Packet], Fraction]:
    """The packets in the order of decoding, and the unit of their times in seconds. Empty if jumps are unsafe."""
    if stream.cut_off or stream.container in _GUESSED:
        return [], Fraction(0)
    packets, unit = _listed(stream, *options, second=second)
    return [] if _is_joined(stream, packets, unit) else packets, unit


def _listed(stream: Stream, *options: str, second: float = 0.0) -> tuple[list[_Packet], Fraction]:
    """List the packets in the order of decoding, and their time base. The list is empty if ffmpeg reports errors."""
    packets: list[_Packet] = []
    unit = Fraction(0)
    outputs = "-map", f"0:{stream.number}", *STORED_TIMES, *options, *_LIST
    with stream.examine(*outputs, read=True, second=second) as child:
        for line in child.process.stdout or ():
            if line.startswith(b"#tb 0:"):
                unit = Fraction(line.split()[-1].decode())
            elif not line.startswith(b"#"):
                packets.append(_packet(line))
                child.moved()
        status = child.finish()
    if stream.codec == "vp8":  # its frames that are never shown have the time of the next one
        packets = list({packet.pts: packet for packet in reversed(packets)}.values())[::-1]
    return [] if status or child.log.errors else packets, unit


def _is_joined(stream: Stream, packets: list[_Packet], unit: Fraction) -> bool:
    """Whether the clock restarts or leaps, as in recordings joined end to end. A time then identifies no frame."""
    if stream.codec == "theora" and any(packet.flags & _KEY and packet.size == _THEORA_HEADER for packet in packets):
        return True
    timed = [packet for packet in packets if abs(packet.pts) < _NO_TIME and not packet.flags & _DISCARD]
    latest = itertools.accumulate((packet.pts for packet in timed), max)
    if any(packet.flags & _KEY and packet.pts <= before for packet, before in zip(timed[1:], latest, strict=False)):
        return True
    steps = (after.dts - before.dts for before, after in itertools.pairwise(packets))
    return stream.container in JOINABLE and max(steps, default=0) * unit > _GAP


def _packet(line: bytes) -> _Packet:
    """Parse ``stream, dts, pts, duration, size, checksum[, F=flags]...`` of ffmpeg's muxer ``framecrc``."""
    cells = line.split(b",")
    flags = next((int(cell.strip()[2:], 16) for cell in cells[6:] if cell.strip().startswith(b"F=")), _KEY)
    return _Packet(int(cells[1]), int(cells[2]), flags, int(cells[4]), int(cells[5], 16))


def _ordered(packets: list[_Packet], unit: Fraction) -> FrameIndex | None:
    """Build the index from packets, without those that an edit list hides; None if times are missing or shared."""
    places = [place for place, packet in enumerate(packets) if not packet.flags & _DISCARD]
    places.sort(key=lambda place: packets[place].pts)
    shown = [packets[place] for place in places]
    known = all(abs(packet.pts) < _NO_TIME for packet in shown)
    if not known or not shown or any(packet.flags & _CORRUPT for packet in packets):
        return None
    numerator, denominator = unit.numerator * 10**6, unit.denominator
    stamps = [_rescaled(packet.pts * numerator, denominator) for packet in shown]
    if len(set(stamps)) < len(stamps):
        return None
    keys = [number for number, packet in enumerate(shown) if packet.flags & _KEY]
    table = np.array([places, [packet.size for packet in shown], [packet.checksum for packet in shown]], np.int64).T
    return FrameIndex(stamps, keys, any(packet.dts != packet.pts for packet in packets), packets=table)


def _rescaled(numerator: int, denominator: int) -> int:
    """The nearest whole number, halves away from zero, as ffmpeg converts time stamps."""
    rounded = (2 * abs(numerator) + denominator) // (2 * denominator)
    return rounded if numerator >= 0 else -rounded
