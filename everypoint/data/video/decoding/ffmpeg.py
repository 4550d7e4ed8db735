"""Read the headers of video files safely, even hostile ones.

We choose FFmpeg's demuxer by the first bytes of a file, never by its name, and allow only containers that cannot refer
to other files (:mod:`.decoding.containers`), and only the ``file`` protocol. A limited process opens the file
(:mod:`.decoding.process`), and frames that are too large are refused before they are decoded.
"""

import contextlib
import dataclasses
import datetime
import math
import mmap
import os
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.host.system import processors as processors
from everypoint.data.video.decoding.colours import BT709, HDR, Colours, known_colours
from everypoint.data.video.decoding.containers import CONTAINERS, container_of
from everypoint.data.video.decoding.images import SAMPLES, levels_of
from everypoint.data.video.decoding.pixels import MAX_PIXELS, NO_MARGINS, Margins, check_pixels
from everypoint.data.video.decoding.process import MEMORY_BYTES, Input, Log, WorkerCalls
from everypoint.data.video.paths import UNREADABLE, shown
from everypoint.data.video.sources.archives.webdataset import span_of
from everypoint.errors import InputError

MAX_RATE = 1000.0  # higher rates are the resolution of time stamps, not frame rates
LEAST_FRAME = 8  # bytes of a frame in a file, with what its container adds; a repeated picture takes more
PROBE_SECONDS = 30.0
LOOKED_AT = 40  # frames that tell whether pictures are interlaced
NEARLY_SQUARE = 0.005  # 1281:1280 is one pixel over the whole width, and comes from rounding
_UNTAGGED = 2, 3  # the matrices "unspecified" and "reserved" of ITU-T H.273
_FIELD_SHOWN_FIRST = {2: "tff", 3: "bff", 4: "bff", 5: "tff"}  # by FFmpeg's AVFieldOrder
_ALPHA = re.compile(r"yuva|rgba|bgra|argb|abgr|gbrap|ya8|ya16|pal8")
_DEEP = re.compile(r"gray(9|1[0-6])|(yuv4\d\dp|gbrp)1[46]|(rgb|bgr)48")  # not the 10 or 12 bits of HDR films
_ALPHA_DECODERS = {"vp8": "libvpx", "vp9": "libvpx-vp9"}  # FFmpeg's own decoders ignore alpha here


def decoder_threads() -> int:
    """At most four, since each holds frames in the limited memory of the decoding process."""
    return min(4, processors())


@dataclass(frozen=True)
class Stream:
    """The video in a file, according to its header."""

    path: Path
    container: str  # a key of CONTAINERS
    codec: str
    width: int  # after its crop, before rotation; 0 if the header was not read, and frames then keep their own size
    height: int
    fps: float | None
    duration: float | None  # seconds, of the longest stream in the file
    alpha: bool
    pixel_aspect: float  # width of a pixel over its height, as shown
    audio: bool
    cut_off: bool  # the end of the file is known to be missing
    turned: bool = False  # shown with width and height exchanged
    pixels: str = "yuv420p"  # FFmpeg's name for their format
    number: int | None = None  # among the streams of the file
    fields: str = ""  # tff or bff if its pictures are interlaced, by the half that is shown first
    called_interlaced: bool = False  # whatever its pictures are
    untagged_hd: bool = False  # no word about its colours, which are then those of HD video
    rotated: bool = False  # by any angle
    upright: tuple[str, ...] = ()  # the filters that crop, turn and mirror its frames as its container demands
    levels: tuple[float, float] | None = None  # the 16-bit values that become black and white, if it uses few
    colours: Colours = BT709
    span: range | None = None  # its bytes, if ``path`` is a tar file
    start: float = 0.0  # its first time stamp in seconds, from which decoded frames count
    created: float | None = None  # the time of the file's creation by its header, in seconds since 1970
    capture_fps: float | None = None  # the rate of recording that an Android phone has noted
    crop: Margins = NO_MARGINS  # what its container removes, as shown after rotation

    def request(self, calls: dict[str, Any], seconds: float = PROBE_SECONDS) -> WorkerCalls:
        """Call methods of :class:`.libav.Source` on this video."""
        memory = max(MEMORY_BYTES, 3 * 2**30 + 96 * self.width * self.height)
        return WorkerCalls(input_of(self.path, self.container, self.span, self.number), calls, seconds, memory)

    @property
    def decoder(self) -> dict[str, Any]:
        """The settings of its decoder."""
        threads = 1 if self.container == "ogg" else decoder_threads()  # several would miss a chained stream's headers
        name = _ALPHA_DECODERS.get(self.codec, "") if self.alpha else ""
        return {"name": name, "threads": threads, "thread_type": "AUTO", "max_pixels": MAX_PIXELS}

    @property
    def tone_mapped(self) -> bool:
        """Whether it is HDR, and is decoded to BT.709."""
        return self.colours.transfer in HDR

    @property
    def size(self) -> tuple[int, int]:
        """(H, W) as shown, after rotation."""
        return (self.width, self.height) if self.turned else (self.height, self.width)

    @property
    def deep_pixels(self) -> str:
        """The format of 16 bits in which ``levels`` apply."""
        return "gray16le" if self.pixels.startswith("gray") else "rgb48le"

    @property
    def expected_frames(self) -> int | None:
        """Estimated number of frames in the whole file, from duration and rate; None if it is unknown.

        A header may claim any duration, so it is never more than a file of this size can hold.
        """
        if self.fps is None or self.duration is None or self.fps > MAX_RATE:
            return None
        most = os.path.getsize(self.path) // LEAST_FRAME
        return max(1, min(round(self.fps * self.duration), most))


def probe(path: Path, member: str = "") -> Stream:
    """Read the header of a video file, or of a ``member`` of a tar file, and examine a few frames if necessary.

    Raises :class:`InputError` if there is no readable video stream or a frame has more than ``MAX_PIXELS`` pixels.
    """
    stream = header_of(path, member)
    if _DEEP.match(stream.pixels) and not stream.tone_mapped:
        stream = dataclasses.replace(stream, levels=_levels_seen(stream))
    return dataclasses.replace(stream, fields=_fields_seen(stream)) if stream.fields else stream


def header_of(path: Path, member: str = "") -> Stream:
    """Like :func:`probe`, without examining frames."""
    span = span_of(path, member) if member else None
    container = container_of(path, span.start if span else 0, member)
    request = WorkerCalls(input_of(path, container, span), {"header": {}}, PROBE_SECONDS)
    headers = list(request)
    if not headers or not all(headers[0]["size"]):
        raise _unreadable(shown(path.name), request.log)
    check_pixels(shown(path.name), *headers[0]["size"])
    return _stream(path, container, span, headers[0])


def input_of(path: Path, container: str, span: range | None = None, number: int | None = None) -> Input:
    """How FFmpeg opens a file of ours: as this container, and nothing else."""
    demuxer = CONTAINERS[container].demuxer
    protocols, part = ("file,subfile", f"subfile,,start,{span.start},end,{span.stop},,:") if span else ("file", "")
    options = {"protocol_whitelist": protocols, "format_whitelist": demuxer, "max_pixels": str(MAX_PIXELS)}
    return Input(f"{part}file:{os.path.abspath(path)}", demuxer, options, number)


def _unreadable(name: str, log: Log) -> InputError:
    """The error for a file without a usable header. Only FFmpeg's log tells the two usual causes."""
    if "moov atom not found" in log.messages:
        why = "it lacks its index (moov atom), which a camera writes when it stops recording"
        cure = "wait until it is recorded or copied; if that was interrupted, keep it, since untrunc may repair it"
        return InputError(f"{name} is unfinished", why, cure)
    if huge := re.search(r"Picture size (\d+)x(\d+)", " ".join(log.messages)):
        check_pixels(name, int(huge[2]), int(huge[1]))
    return InputError(f"{name} cannot be read", log.reason("its header has no picture size"), UNREADABLE)


def _stream(path: Path, container: str, span: range | None, header: dict[str, Any]) -> Stream:
    """Interpret what :meth:`.libav.Source.header` has found."""
    (height, width), pixels, codec, tags = (header[name] for name in ("size", "pixels", "codec", "tags"))
    matrix, primaries, transfer = header["colours"]
    turned, fields = header["turn"] % 180 == 90, _FIELD_SHOWN_FIRST.get(header["field_order"], "")
    has_alpha = bool(_ALPHA.match(pixels)) or (tags.get("alpha_mode") == "1" and codec in _ALPHA_DECODERS)
    return Stream(
        path=path,
        container=container,
        codec=codec,
        width=width,
        height=height,
        fps=_exact_rate(header["fps"]),
        duration=None if header["duration"] is None else (header["duration"] + 5000) // 10_000 / 100,
        alpha=has_alpha and (container, codec) != ("avi", "rawvideo"),  # Windows does not use the fourth byte there
        pixel_aspect=rounded_aspect(1 / header["aspect"] if turned else header["aspect"]),
        audio=header["audio"],
        start=header["start"] / 1e6,
        created=_seconds_since_1970(tags.get("creation_time", "")),
        capture_fps=positive_number(tags.get("com.android.capture.fps")) or None,
        colours=known_colours(primaries, transfer),
        cut_off=not span and _cut_off(path, container),
        turned=turned,
        crop=Margins(*header["crop"]).turned(header["turn"]),
        rotated=header["turn"] != 0,
        pixels=pixels,
        number=header["number"],
        upright=tuple(header["upright"]),
        span=span,
        fields=fields,
        called_interlaced=bool(fields),
        untagged_hd=(width >= 1280 or height > 576) and pixels[:2] in ("yu", "nv") and matrix in _UNTAGGED,
    )


def _levels_seen(stream: Stream) -> tuple[float, float] | None:
    """The narrow range of a thermal camera or a microscope, from frames all over the video; None for a wide one."""
    one = {"decoder": stream.decoder, "before": [], "after": [("format", stream.deep_pixels)], "chosen": (0, 1, 1)}
    samples: list[np.ndarray] = []
    last = max(0.0, (stream.duration or 0.0) - 1.5 / (stream.fps or 1))
    for second in np.linspace(0, last, SAMPLES if last else 1).tolist():
        for frame in stream.request({"frames": {**one, "seek": (second, second) if second else None}}):
            samples.append(np.frombuffer(frame["pixels"], "<u2").reshape(*frame["size"], -1).copy())
    return levels_of(samples, 1 + samples[0].size // 10**6) if samples else None


def _fields_seen(stream: Stream) -> str:
    """Which half of the pictures is earlier, by their content: camcorders call whole pictures interlaced, too."""
    counts = list(stream.request({"fields": {"count": LOOKED_AT, "decoder": stream.decoder}}))
    top, bottom, whole = (counts[-1][kind] if counts else 0 for kind in ("tff", "bff", "progressive"))
    if top + bottom + whole == 0:  # nothing moves
        return stream.fields
    return max((whole, ""), (top, "tff"), (bottom, "bff"))[1]


def rounded_aspect(aspect: float) -> float:
    """The aspect of a pixel, but 1 if it is nearly square, or so far from it that the header is damaged."""
    return aspect if abs(aspect - 1) >= NEARLY_SQUARE and 0.1 <= aspect <= 10 else 1.0


def positive_number(text: object) -> float:
    """The number in a field of a header, or 0 unless it is a plausible positive one."""
    try:
        number = float(str(text).replace(",", "."))
    except ValueError:
        return 0.0
    return number if math.isfinite(number) and 1e-12 < number < 1e12 else 0.0


def _seconds_since_1970(text: str) -> float | None:
    with contextlib.suppress(ValueError):
        if text.endswith("Z"):
            return datetime.datetime.fromisoformat(text).timestamp()
    return None


def _exact_rate(stored: float) -> float | None:
    """The rate to two decimals, or the rate of NTSC that these mean (23.98 is 24000 / 1001); None if it is unknown."""
    rate, ntsc = round(stored, 2), round(stored * 1.001) / 1.001
    return ntsc if abs(rate - ntsc) < 0.0055 < abs(rate - round(rate)) else rate or stored or None


def _cut_off(path: Path, container: str) -> bool:
    """Whether the end of a GIF, y4m or AVI file is missing. FFmpeg does not report it for these."""
    with open(path, "rb") as file:
        head = file.read(8)
        if container == "gif":
            file.seek(-1, os.SEEK_END)
            return file.read(1) != b";"
        if container == "y4m":  # all its frames have the same size
            with mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as data:
                second = data.find(b"FRAME\n", (first := data.find(b"\n") + 1) + 1)
                return second > 0 and (len(data) - first) % (second - first) > 0
        return container == "avi" and int.from_bytes(head[4:], "little") + 8 > os.fstat(file.fileno()).st_size
