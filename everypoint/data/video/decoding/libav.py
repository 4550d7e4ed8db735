"""The worker process that opens users' videos with PyAV. :mod:`.process` starts it and limits it.

To start quickly, this module does not import numpy. Time stamps are microseconds from the start of the file.
"""

import contextlib
import itertools
import logging
import math
import os
import signal
import struct
import sys
import warnings
import zlib
from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from typing import Any

import av
import av.filter

MAX_ERRORS = 100
MICROSECOND = Fraction(1, 10**6)
PACKETS_PER_MESSAGE = 1000
TAGS = ("creation_time", "alpha_mode", "com.android.capture.fps")
SAMPLE_RATE = 48000
THEORA_HEADER_BIT = 0x80  # in a packet's first byte
MAX_DRIFT_SECONDS = 0.015  # longer gaps in the sound are filled with silence
MAX_REORDERING_SECONDS = 0.5  # by which a time stamp may lie before the last one, unless its clock has restarted
UNSPECIFIED = 0  # as the location of chroma samples, it means the centre

Filter = Sequence[str]  # the name of a filter of FFmpeg, and its options
Answer = dict[str, Any]


class NoVideoError(Exception):
    """The input has no video that can be decoded."""


class Source:
    """An opened file or stream. Its public methods are the requests.

    Args:
        container: PyAV's.
        number: the index of the video stream; None for the largest.
        findings: what was noticed while reading; the fields of :class:`.process.Log`.
    """

    def __init__(self, container: Any, number: int | None, findings: dict[str, Any]) -> None:
        self.container, self.findings = container, findings
        videos = [video for video in container.streams.video if video.cctx and not _is_cover(video)]
        if not videos:
            raise NoVideoError("it has no video stream")
        # Cameras and editing programs store a small preview beside the film.
        largest = max(videos, key=lambda video: video.cctx.width * video.cctx.height)
        self.video = largest if number is None else container.streams[number]
        self._codec, self._unit = self.video.cctx, _fraction(self.video.time_base)
        self.start = _rounded((self.video.start_time or 0) * self._unit / MICROSECOND)  # in microseconds
        # Time 0 is the container's start. In a discontinuous format, such as MPEG-TS, it is that of the video stream.
        is_discontinuous = container.format.flags & av.format.Flags.ts_discont.value
        zero = self.start if is_discontinuous and self.video.start_time is not None else container.start_time or 0
        self._origin = _rounded(zero * MICROSECOND / self._unit)  # in ticks of the stream

    def _stamp(self, ticks: int | None) -> int | None:
        return None if ticks is None else _rounded((ticks - self._origin) * self._unit / MICROSECOND)

    def _seek(self, seconds: float | None) -> None:
        if seconds:
            with contextlib.suppress(av.FFmpegError):  # the caller checks the times of what it gets
                self.container.seek(self._origin + math.floor(seconds / self._unit), stream=self.video)

    def header(self) -> Iterator[Answer]:
        """Describe the video."""
        video, codec = self.video, self.video.cctx
        tags = {name.lower(): value for name, value in (video.metadata | self.container.metadata).items()}
        top, bottom, left, right = _crop(codec)
        yield {
            "number": video.index,
            "codec": codec.codec.canonical_name,
            "size": [codec.height - top - bottom, codec.width - left - right],
            "crop": [top, bottom, left, right],
            "pixels": codec.pix_fmt or "",
            "fps": float(video.average_rate or 0),
            "guessed_fps": float(video.guessed_rate or 0),
            "duration": self.container.duration,
            "start": self.start or self.container.start_time or 0,
            "aspect": float(video.sample_aspect_ratio or codec.sample_aspect_ratio or 1),
            "turn": _turn(codec),
            "upright": [f"{name}={setting}" for name, setting in _upright(codec)],
            "colours": [codec.colorspace, codec.color_primaries, codec.color_trc],
            "field_order": codec.field_order,
            "audio": bool(self.container.streams.audio),
            "tags": {name: tags[name][:100] for name in TAGS if name in tags},
        }

    def packets(self, bitstream_filter: str, since: float | None, until: float | None) -> Iterator[Answer]:
        """List the packets between two times in seconds, as the fields of :class:`.packets.Packet`."""
        self._seek(since)
        packets: Iterator[Any] = (packet for packet in self.container.demux(self.video) if packet.size)
        if until is not None:
            packets = itertools.takewhile(lambda packet: (self._stamp(packet.dts) or 0) < until * 1e6, packets)
        if bitstream_filter:
            packets = itertools.chain.from_iterable(
                map(av.BitStreamFilterContext(bitstream_filter, self.video).filter, packets)
            )
        while rows := [self._row(packet) for packet in itertools.islice(packets, PACKETS_PER_MESSAGE)]:
            yield {"packets": rows}

    def _row(self, packet: Any) -> list[Any]:
        flags = packet.is_keyframe, packet.is_corrupt, packet.is_discard
        return [self._stamp(packet.dts), self._stamp(packet.pts), *flags, packet.size, zlib.adler32(packet, 0)]

    def fields(self, count: int, decoder: dict[str, Any]) -> Iterator[Answer]:
        """Count the first frames whose top or bottom field is the earlier one, and those that are progressive."""
        frames = self._filtered(self._decoded(**decoder), [("idet", "")], 1)
        for frame in itertools.islice(frames, count):
            kinds = "tff", "bff", "progressive"
            yield {kind: float(frame.metadata[f"lavfi.idet.multiple.{kind}"]) for kind in kinds}

    def frames(
        self,
        decoder: dict[str, Any],
        before: list[Filter],
        after: list[Filter],
        chosen: tuple[int, int | None, int],
        seek: tuple[float, float] | None,
    ) -> Iterator[Answer]:
        """Send frames as packed pixels, each with its time stamp and its size.

        Args:
            decoder: the arguments of :meth:`_decoded`.
            before: filters that need all frames.
            after: filters for the chosen frames, once they are upright.
            chosen: start, stop and step of these.
            seek: the second to jump to, and the second from which frames are counted.
        """
        self._seek(seek and seek[0])
        frames = self._decoded(**decoder)
        if before:
            frames = self._filtered(frames, before, decoder["threads"])
        if seek:
            since = self._stamp(self._origin + _rounded(Fraction(seek[1]) / self._unit)) or 0
            frames = itertools.dropwhile(lambda frame: round(frame.time * 1e6) < since, frames)
        frames = itertools.islice(frames, *chosen)
        packer: Any = None
        for frame in self._filtered(frames, [*_upright(self.video.cctx), *after], decoder["threads"]):
            if packer is None or (packer.height, packer.width) != (frame.height, frame.width):
                packer = av.CodecContext.create("rawvideo", "w")
                packer.height, packer.width, packer.pix_fmt = frame.height, frame.width, frame.format.name
                packer.time_base, packer.thread_count = MICROSECOND, 1
            pixels = memoryview(packer.encode(frame)[0])
            yield {"stamp": round(frame.time * 1e6), "size": [frame.height, frame.width], "pixels": pixels}

    def _decoded(self, name: str, threads: int, thread_type: str, max_pixels: int) -> Iterator[Any]:
        """All frames that can be decoded, with their time stamps. ``name`` is that of a special decoder, or empty."""
        codec = av.CodecContext.create(name, "r") if name else self.video.cctx
        codec.thread_count, codec.thread_type, codec.options = threads, thread_type, {"max_pixels": str(max_pixels)}
        self._codec, usual = codec, 1 / _fraction(self.video.guessed_rate or 25) / self._unit
        has_times = not self.container.format.flags & av.format.Flags.no_timestamps.value
        offset, last, step = 0, None, 0
        for frame in self._survivors(codec):
            ticks = frame.best_effort_timestamp if has_times else None
            following = self._origin if last is None else last + step
            slack = 0 if frame.key_frame else MAX_REORDERING_SECONDS / self._unit
            if ticks is not None and last is not None and ticks + offset < last - slack:
                self.findings["restarts"] += 1
                offset = following - ticks  # recordings that were joined end to end play one after the other
            last, step = following if ticks is None else ticks + offset, frame.duration or _rounded(usual)
            frame.pts, frame.time_base = self._stamp(last), MICROSECOND
            frame.duration = _rounded(step * self._unit / MICROSECOND)
            frame.chroma_location = UNSPECIFIED  # FFmpeg before 9.1 ignored it, and stored models need equal pixels
            self.findings["damaged"] += bool(frame.is_corrupt or frame.decode_error_flags)
            if (size := [frame.height, frame.width]) not in self.findings["sizes"][:MAX_ERRORS]:
                self.findings["sizes"][MAX_ERRORS:] = [size]
            yield frame

    def _survivors(self, codec: Any) -> Iterator[Any]:
        """The frames of all packets that can be decoded. Chained Theora streams repeat headers, which have no frame."""
        packets = self._readable_packets()
        if codec.name == "theora":
            packets = (packet for packet in packets if not bytes(packet)[0] & THEORA_HEADER_BIT)
        for packet in itertools.chain(packets, [None]):  # None flushes the decoder
            with self._noting_errors():
                yield from codec.decode(packet)

    def _readable_packets(self) -> Iterator[Any]:
        with self._noting_errors():
            yield from (packet for packet in self.container.demux(self.video) if packet.size)

    @contextlib.contextmanager
    def _noting_errors(self) -> Iterator[None]:
        try:
            yield
        except av.FFmpegError as error:
            self.findings["errors"].append(error.strerror)
        del self.findings["errors"][MAX_ERRORS:], self.findings["messages"][MAX_ERRORS:]

    def _filtered(self, frames: Iterable[Any], filters: list[Filter], threads: int) -> Iterator[Any]:
        """Frames after a chain of filters, which is built again whenever their format changes."""
        for options, run in itertools.groupby(frames, _format_of):
            aspect = _fraction(self._codec.sample_aspect_ratio or self.video.sample_aspect_ratio or 1)
            source = "buffer", f"{options}:pixel_aspect={aspect}"
            yield from _through(run, [source, *filters, ("buffersink", "")], threads)

    def sound(self, since: float, seconds: float) -> Iterator[Answer]:
        """Send the first sound track from a time on, as stereo samples of 16 bits. It ends where its clock restarts."""
        begin = float(self._origin * self._unit) + since
        frames, sent = self._audible(begin, begin + seconds), 0
        for options, run in itertools.groupby(frames, _sound_format_of):
            filters = [
                ("abuffer", options),
                ("aresample", f"{SAMPLE_RATE}:async=1:first_pts=0:min_hard_comp={MAX_DRIFT_SECONDS}"),
                ("aformat", "sample_fmts=s16:channel_layouts=stereo"),
                ("atrim", f"start_sample={sent}:end={seconds}"),
                ("abuffersink", ""),
            ]
            for frame in _through(run, filters, 1):
                sent += frame.samples
                yield {"samples": memoryview(frame.planes[0])[: 4 * frame.samples]}

    def _audible(self, begin: float, end: float) -> Iterator[Any]:
        """The frames of sound around these seconds of the file, with times from ``begin`` on."""
        latest = -math.inf
        for packet in self.container.demux(self.container.streams.audio[0]):
            seconds = max(latest, begin) if packet.pts is None else float(packet.pts * packet.time_base)
            if seconds < latest - 0.1:
                self.findings["restarts"] += 1
            if seconds > end + 1 or self.findings["restarts"]:
                return
            latest = seconds
            if seconds > begin - 1:
                with self._noting_errors():
                    for frame in packet.decode():
                        frame.pts = round(((seconds if frame.time is None else frame.time) - begin) * frame.rate)
                        frame.time_base = Fraction(1, frame.rate)
                        yield frame


def _through(frames: Iterable[Any], filters: Sequence[Filter], threads: int) -> Iterator[Any]:
    """Pass frames through a chain of filters, from its source to its sink."""
    graph = av.filter.Graph()
    graph.threads = threads
    nodes = [graph.add(name, options or None) for name, options in filters]
    graph.link_nodes(*nodes).configure()
    for frame in itertools.chain(frames, [None]):
        with contextlib.suppress(av.BlockingIOError, av.EOFError):  # it needs more frames, or wants no more
            nodes[0].push(frame)
            while True:
                yield nodes[-1].pull()


def _format_of(frame: Any) -> str:
    """The options of the filter ``buffer`` for a frame."""
    pixels = f"pix_fmt={frame.format.name}:colorspace={frame.colorspace}:range={frame.color_range}"
    return f"video_size={frame.width}x{frame.height}:{pixels}:time_base={_fraction(frame.time_base)}"


def _sound_format_of(frame: Any) -> str:
    """The options of the filter ``abuffer`` for a frame."""
    samples = f"sample_fmt={frame.format.name}:channel_layout={frame.layout.name}"
    return f"sample_rate={frame.rate}:{samples}:time_base=1/{frame.rate}"


def _is_cover(video: Any) -> bool:
    return bool(video.disposition & av.stream.Disposition.attached_pic)


def _display_matrix(codec: Any) -> tuple[int, ...]:
    stored = codec.coded_side_data.get("display_matrix")
    return struct.unpack("9i", stored) if stored else (1, 0, 0, 0, 1, 0, 0, 0, 1)


def _turn(codec: Any) -> int:
    """The degrees by which players turn the frames clockwise, from 0 to 359."""
    a, b, _, c, d, *_ = _display_matrix(codec)
    return round(math.degrees(math.atan2(b * math.hypot(a, c), a * math.hypot(b, d)))) % 360


def _crop(codec: Any) -> tuple[int, int, int, int]:
    """The pixels that the container removes at the top, bottom, left and right."""
    top, bottom, left, right = struct.unpack("<4I", codec.coded_side_data.get("frame_cropping") or bytes(16))
    return (top, bottom, left, right) if top + bottom < codec.height and left + right < codec.width else (0, 0, 0, 0)


def _upright(codec: Any) -> Iterator[Filter]:
    """The filters that crop, turn and mirror frames as their container demands."""
    top, bottom, left, right = _crop(codec)
    if top or bottom or left or right:
        yield "crop", f"w=iw-{left + right}:h=ih-{top + bottom}:x={left}:y={top}:exact=1"
    turn, (a, _, _, c, d, *_) = _turn(codec), _display_matrix(codec)
    if turn == 90:
        yield "transpose", "cclock_flip" if c > 0 else "clock"
    elif turn == 270:
        yield "transpose", "clock_flip" if c < 0 else "cclock"
    elif turn % 180:
        yield "rotate", f"{turn}*PI/180"
    else:
        yield from ((name, "") for name, side in (("hflip", a), ("vflip", d)) if side < 0)


def _fraction(number: Any) -> Fraction:
    return Fraction(number.numerator, number.denominator)


def _rounded(number: Fraction) -> int:
    """The nearest whole number, halves away from zero, as FFmpeg converts time stamps."""
    nearest = (2 * abs(number.numerator) + number.denominator) // (2 * number.denominator)
    return nearest if number >= 0 else -nearest


class Server:
    """The object in the worker process."""

    def __init__(self, _notify: object) -> None:
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent decides what Ctrl-C ends
        os.chdir(sys.prefix)  # Windows cannot delete the working directory of an idle worker
        warnings.simplefilter("ignore")
        logging.getLogger("libav").setLevel(logging.CRITICAL + 1)  # FFmpeg's messages may quote a password
        av.logging.set_level(av.logging.ERROR)
        av.logging.set_skip_repeated(False)

    def answers(self, given: dict[str, Any], calls: dict[str, Any]) -> Iterator[Answer]:
        """Carry out a :class:`.process.WorkerCalls`. The last message has the findings, with FFmpeg's logged errors."""
        with av.logging.Capture(local=False) as logged:
            findings: dict[str, Any] = {"errors": [], "messages": logged, "damaged": 0, "restarts": 0, "sizes": []}
            # Without genpts, a packet has only the times that its file states. Where transport streams were joined, a
            # whole frame counts as corrupt, so only the decoder can tell real damage there.
            flags = "-genpts" + "+discardcorrupt" * ("frames" in calls and given["demuxer"] != "mpegts")
            try:
                with av.open(given["url"], "r", given["demuxer"], given["options"], {"fflags": flags}) as container:
                    source = Source(container, given["number"], findings)
                    for name, arguments in calls.items():
                        yield from getattr(source, name)(**arguments)
            except av.FFmpegError as error:
                findings["errors"].append(error.strerror)  # its full text quotes the address, and so a password
            except NoVideoError as error:
                findings["errors"].append(str(error))
        yield {"findings": findings | {"messages": [text.strip(" .\n") for *_, text in logged[:MAX_ERRORS]]}}
