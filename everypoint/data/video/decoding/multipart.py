"""Find the JPEG images in a stream of the type multipart/x-mixed-replace.

Cameras omit the first boundary, declare another one than they send, or give their parts a wrong type or length. So the
images are found by their own markers (ITU-T T.81, annex B), and everything between them is ignored.
"""

import re
from collections.abc import Iterable, Iterator

MAX_IMAGE_BYTES = 1 << 26
_START, _END = b"\xff\xd8", b"\xff\xd9"
_MARKER = re.compile(rb"\xff[\xc0-\xcf\xd8-\xfe]")  # not a stuffed byte or a restart marker, which lie inside a scan


def regular_parts(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """The images of a stream, as parts in the only form that ffmpeg accepts."""
    for image in jpeg_images(chunks):
        yield b"--frame\r\nContent-Type: image/jpeg\r\nContent-Length: %d\r\n\r\n%b\r\n" % (len(image), image)


def jpeg_images(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Yield each image as soon as its last byte has arrived. One without an end is cut off at the next start."""
    data, position = bytearray(), 0  # ``data`` begins with an image, unless the position of the search in it is 0
    for chunk in chunks:
        data += chunk
        while True:
            if not position:
                start = data.find(_START)
                del data[: start if start >= 0 else -1]
                if start < 0:
                    break
                position = len(_START)
            if (marker := _MARKER.search(data, position)) is None:
                position = max(position, len(data) - 1) if len(data) < MAX_IMAGE_BYTES else 0
                if not position:
                    data.clear()
                break
            if marker[0] in (_START, _END):
                end = marker.end() if marker[0] == _END else marker.start()
                yield bytes(data[:end])
                del data[:end]
                position = 0
            elif len(length := data[marker.end() : marker.end() + 2]) == 2:
                position = marker.end() + int.from_bytes(length)  # skips the segment, which may hold a thumbnail
            else:
                break
