"""The times and keyframes of a video, from its packets: thousands of frames are known before one is decoded."""

from __future__ import annotations

import bisect
from dataclasses import dataclass
from fractions import Fraction

from everypoint.video.ffmpeg import Stream, examine

_KEY, _CORRUPT, _DISCARD = 1, 2, 4  # AV_PKT_FLAG_* in ffmpeg's libavcodec/packet.h
# Options that list packets without decoding them; see ffmpeg's muxer framecrc.
_LIST = ("-c", "copy", "-copyinkf", "-copypriorss", "1", "-avoid_negative_ts", "disabled", "-f", "framecrc", "pipe:1")


@dataclass(frozen=True)
class FrameIndex:
    """All frames of a video in the order in which they are shown."""

    stamps: list[int]  # microseconds, as FrameStream reports them
    keys: list[int]  # the frames at which decoding can start
    reordered: bool  # whether frames are stored in another order than shown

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
        after = self.stamps[key + 1] if key + 1 < len(self.stamps) else self.stamps[key] + 1000
        return (self.stamps[key] + after) / 2e6 + late, (self.stamps[number - 1] + self.stamps[number]) / 2e6


@dataclass(frozen=True)
class _Packet:
    dts: int
    pts: int
    flags: int


def frame_index(stream: Stream) -> FrameIndex | None:
    """Read the packets of a video; None unless each of them surely gives one frame with a time of its own."""
    if stream.cut_off:
        return None
    packets: list[_Packet] = []
    unit = Fraction(0)
    with examine(stream.path, stream.container, "-map", f"0:{stream.number}", *_LIST, read=True) as child:
        for line in child.process.stdout or ():
            if line.startswith(b"#tb 0:"):
                unit = Fraction(line.split()[-1].decode())
            elif not line.startswith(b"#"):
                packets.append(_packet(line))
                child.moved()
        status = child.finish()
    if stream.codec == "vp8":  # its frames that are never shown have the time of the next one
        packets = list({packet.pts: packet for packet in reversed(packets)}.values())
    return None if status or child.log.errors else _ordered(packets, unit)


def _packet(line: bytes) -> _Packet:
    """Parse ``stream, dts, pts, duration, size, checksum[, F=flags]...`` of ffmpeg's muxer ``framecrc``."""
    cells = line.split(b",")
    flags = next((int(cell.strip()[2:], 16) for cell in cells[6:] if cell.strip().startswith(b"F=")), _KEY)
    return _Packet(int(cells[1]), int(cells[2]), flags)


def _ordered(packets: list[_Packet], unit: Fraction) -> FrameIndex | None:
    """The packets by time, without those that an edit list hides; None if times are missing or shared."""
    shown = sorted((packet for packet in packets if not packet.flags & _DISCARD), key=lambda packet: packet.pts)
    known = all(abs(packet.pts) < 2**62 for packet in shown)  # ffmpeg prints the smallest number for a missing time
    if not known or not shown or any(packet.flags & _CORRUPT for packet in packets):
        return None
    stamps = [_rescaled(packet.pts * unit.numerator * 10**6, unit.denominator) for packet in shown]
    if len(set(stamps)) < len(stamps):
        return None
    keys = [number for number, packet in enumerate(shown) if packet.flags & _KEY]
    return FrameIndex(stamps, keys, any(packet.dts != packet.pts for packet in packets))


def _rescaled(numerator: int, denominator: int) -> int:
    """The nearest whole number, halves away from zero, as ffmpeg converts time stamps."""
    rounded = (2 * abs(numerator) + denominator) // (2 * denominator)
    return rounded if numerator >= 0 else -rounded
