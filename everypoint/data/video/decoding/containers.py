"""Which files ffmpeg may open: those whose first bytes belong to a container that holds its video in the file itself.

Formats that name other files or addresses (concat, hls, dash, playlists, patterns of images, scripts) are not in the
list, so their demuxers never run, whatever a file is called. ``mov`` can name other files, too, but ffmpeg follows them
only with its option ``enable_drefs``.
"""

import re
from pathlib import Path
from typing import NamedTuple

from everypoint.data.video.paths import bytes_of, shown
from everypoint.errors import InputError


class Container(NamedTuple):
    """A format that ffmpeg may read."""

    name: str  # in messages
    start: bytes  # a regular expression for the first bytes
    demuxer: str  # ffmpeg's name


CONTAINERS = {
    item.name: item
    for item in (
        Container("mp4/mov", rb".{4}(ftyp|moov|mdat|free|skip|wide|pnot)", "mov"),
        Container("matroska/webm", rb"\x1aE\xdf\xa3", "matroska"),
        Container("avi", rb"RIFF.{4}AVI ", "avi"),
        Container("gif", rb"GIF8[79]a", "gif"),
        Container("mpeg-ts", rb".{0,203}?(G.{187}){4}G", "mpegts"),
        Container("m2ts", rb".{0,203}?(G.{191}){4}G", "mpegts"),  # AVCHD camcorders: four bytes more per packet
        Container("mpeg", rb"\0\0\x01\xba", "mpeg"),
        Container("mpeg video", rb"\0\0\x01\xb3", "mpegvideo"),
        Container("wmv/asf", rb"\x30\x26\xb2\x75\x8e\x66\xcf\x11", "asf"),
        Container("flv", rb"FLV\x01", "flv"),
        Container("dv", rb"\x1f\x07\0[\x3f\xbf]", "dv"),
        Container("mxf", rb"\x06\x0e\x2b\x34\x02\x05\x01\x01\x0d\x01\x02", "mxf"),
        Container("ogg", rb"OggS", "ogg"),
        Container("y4m", rb"YUV4MPEG2 ", "yuv4mpegpipe"),
        Container("h264", rb"\0\0\0?\x01[\x09\x27\x47\x67]", "h264"),
        Container("hevc", rb"\0\0\0?\x01[\x40\x46]\x01", "hevc"),
        Container("ivf", rb"DKIF", "ivf"),
        Container("mjpeg", rb"\xff\xd8\xff", "mjpeg"),
    )
}
HEAD = 1200  # bytes in which these can be told
TRANSPORT_STREAMS = ("mpeg-ts", "m2ts")
JOINABLE = (*TRANSPORT_STREAMS, "mpeg", "ogg")  # recordings can be joined end to end; no header tells their length


def container_starting(head: bytes) -> str | None:
    """The container whose videos start with these bytes, if there is one."""
    return next((item.name for item in CONTAINERS.values() if re.match(item.start, head, re.DOTALL)), None)


def container_of(path: Path, start: int = 0, name: str = "") -> str:
    """The container, from the first bytes of the file; raises :class:`InputError` if it is not a supported video.

    A video inside a tar file has a ``name`` of its own, and begins at the byte ``start``.
    """
    head, name = bytes_of(path, HEAD, start), shown(name or path.name)
    if not head:
        raise InputError(f"{name} is an empty file", cure="if it is still being written, wait until it is finished")
    found = container_starting(head)
    if found is None:
        raise InputError(
            f"{name} is not a video",
            "it does not start like any of the formats that we read",
            f"convert it to mp4 (ffmpeg -i {name} out.mp4), or wait if it is still being written",
        )
    return found
