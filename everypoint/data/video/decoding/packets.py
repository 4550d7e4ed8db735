"""The times and keyframes of a video, from its packets: thousands of frames are known before one is decoded."""

import bisect
import itertools
from dataclasses import dataclass, field, replace
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.decoding.ffmpeg import Stream

_LEADING = 4  # frames that are stored after a keyframe, but may be shown before it and need the one before
_MAX_REORDERED = 32  # frames by which a reference may be shown after a frame that needs it
_THEORA_HEADER = 42  # bytes of the packet that starts a stream, and so each further one of a chain
_GUESSED = ("mpeg video", "h264", "hevc", "mjpeg")  # store no times, and FFmpeg guesses other ones after a jump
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

    def seek(self, number: int, back: int = 0, early: float = 0.0, lead: int = 0) -> tuple[float, float] | None:
        """Where to jump to for a frame, and the time from which frames count, in seconds; None for the start.

        Args:
            number: the first frame needed.
            back: keyframes before the right one to start from.
            early: seconds to jump further back.
            lead: frames before the first one that must be decoded as well.
        """
        key = self.key(number - lead, back)
        if key == 0:
            return None
        key -= self.lead
        after = self.stamps[key + 1] if key + 1 < len(self.stamps) else self.stamps[key] + 1000
        return (self.stamps[key] + after) / 2e6 - early, self.stamps[number] / 1e6


class Packet(NamedTuple):
    """The compressed data of a frame. Its times are in microseconds."""

    dts: int | None  # when it is decoded
    pts: int | None  # when it is shown
    is_key: bool
    is_corrupt: bool
    is_hidden: bool  # by an edit list
    size: int
    checksum: int


def frame_index(stream: Stream) -> FrameIndex | None:
    """Read the packets of a video; None unless each of them surely gives one frame with a time of its own."""
    return _ordered(_packets(stream))


def range_index(stream: Stream, between: tuple[float, float] | None = None) -> FrameIndex | None:
    """Like :func:`frame_index`, with checksums that survive when the file is joined with others.

    With ``between``, only the packets around these two times in seconds are read, and frames count from the first.
    """
    units = _PICTURE_UNITS.get(stream.codec)
    around = between and (max(0.0, between[0] - _MARGIN_SECONDS), between[1] + _MARGIN_SECONDS)
    return _ordered(_packets(stream, f"filter_units=pass_types={units}" if units else "", around))


def index_of(stream: Stream, meta: VideoMeta, known: FrameIndex | None = None) -> FrameIndex | None:
    """The index of a video that has been decoded before; None unless it has the times that decoding gave.

    AVI and MPEG files with B-frames store only the times of decoding. Frames are shown a fixed time later.
    An index that is ``known`` already is only validated.
    """
    packets = [] if known else _packets(stream)
    index = known or _ordered(packets)
    if index is None and (decoded := _ordered([packet._replace(pts=packet.dts) for packet in packets])):
        keys = [key + _LEADING if key else 0 for key in decoded.keys if key + _LEADING < len(decoded.stamps)]
        delay = round(meta.timestamps[0] * 1e6) - decoded.stamps[min(meta.start, len(decoded.stamps) - 1)]
        index = FrameIndex([stamp + delay for stamp in decoded.stamps], keys, reordered=True, lead=_LEADING)
    stamps = index.stamps[meta.start :: meta.stride][: meta.frames] if index else []
    if index is None or len(stamps) != meta.frames or np.abs(np.divide(stamps, 1e6) - meta.timestamps).max() > 2e-6:
        return None
    exact = list(index.stamps)  # the sum of two rounded times may be a microsecond off
    exact[meta.start : meta.start + meta.frames * meta.stride : meta.stride] = [round(t * 1e6) for t in meta.timestamps]
    return replace(index, stamps=exact)


def _packets(stream: Stream, bitstream_filter: str = "", between: tuple[float, float] | None = None) -> list[Packet]:
    """The packets in the order of decoding. The list is empty if jumps are unsafe."""
    if stream.cut_off or stream.container in _GUESSED:
        return []
    since, until = between or (None, None)
    request = stream.request({"packets": {"bitstream_filter": bitstream_filter, "since": since, "until": until}})
    packets = [Packet(*row) for message in request for row in message["packets"]]
    if stream.codec == "vp8":  # its frames that are never shown have the time of the next one
        packets = list({packet.pts: packet for packet in reversed(packets)}.values())[::-1]
    return [] if request.log.reason() or _is_joined(stream, packets) else packets


def _is_joined(stream: Stream, packets: list[Packet]) -> bool:
    """Whether the clock restarts, as in recordings joined end to end. A time then identifies no frame."""
    if stream.codec == "theora" and any(packet.is_key and packet.size == _THEORA_HEADER for packet in packets):
        return True
    timed = [(packet.pts, packet.is_key) for packet in packets if packet.pts is not None and not packet.is_hidden]
    latest = itertools.accumulate((pts for pts, _ in timed), max)
    return any(is_key and pts <= before for (pts, is_key), before in zip(timed[1:], latest, strict=False))


def _ordered(packets: list[Packet]) -> FrameIndex | None:
    """Build the index from packets, without those that an edit list hides; None if times are missing or shared."""
    visible = [place for place, packet in enumerate(packets) if not packet.is_hidden]
    places = {pts: place for place in visible if (pts := packets[place].pts) is not None}
    if not places or len(places) < len(visible) or any(packet.is_corrupt for packet in packets):
        return None
    stamps = sorted(places)
    shown = [(places[stamp], packets[places[stamp]]) for stamp in stamps]
    keys = [number for number, (_, packet) in enumerate(shown) if packet.is_key]
    table = np.array([(place, packet.size, packet.checksum) for place, packet in shown], np.int64)
    return FrameIndex(stamps, keys, any(packet.dts != packet.pts for packet in packets), packets=table)
