"""Sources that ffmpeg decodes as they arrive, and the simplest of them: a pipe."""

from collections.abc import Iterator
from pathlib import Path

from everypoint.data.video.decoding.feed import Feed
from everypoint.data.video.sources.names import safe_name
from everypoint.errors import InputError, shown
from everypoint.interfaces.viewer.live.base import Images, LiveSource

CHUNK_BYTES = 1 << 20  # at most; a read returns what has arrived


class DecodedSource(LiveSource):
    """A source whose connections are feeds. If ``fps`` is given, it replaces their times."""

    def __init__(self, name: str, fps: float | None, patience: float) -> None:
        super().__init__(safe_name(name), patience)
        self._fixed_fps = fps
        self._feed: Feed | None = None

    def stop(self) -> None:
        """End ffmpeg, and do not reconnect."""
        self._patience = 0
        if self._feed:
            self._feed.stop()

    def _decoded(self, feed: Feed) -> Images:
        """The images of a feed; raises :class:`InputError` if it has none."""
        self._feed, count = feed, 0
        for count, (image, stamp) in enumerate(feed, 1):
            if count == 1:
                self.fps = self._fixed_fps or feed.fps or self.fps
            yield image, count / self._fixed_fps if self._fixed_fps else stamp
        if not count:
            raise self._failure(feed)

    def _failure(self, feed: Feed) -> InputError:
        cure = "send a format that needs no seeking, such as MPEG-TS or Matroska"
        return InputError(f"{self.name} delivers no frames", feed.log.reason(""), cure)


class Pipe(DecodedSource):
    """A named pipe, or standard input if ``path`` is None. It ends when its writer closes it."""

    def __init__(self, path: Path | None, fps: float | None = None) -> None:
        super().__init__(path.stem if path else "stdin", fps, patience=0)
        self._path = path

    def _connection(self) -> Images:
        try:
            feed = Feed.of_bytes(self._chunks(), self.name)
        except OSError as error:
            raise InputError(f"{shown(self._path or self.name)} cannot be read", error.strerror or "") from error
        yield from self._decoded(feed)

    def _chunks(self) -> Iterator[bytes]:
        with open(self._path or 0, "rb", buffering=0, closefd=bool(self._path)) as pipe:
            while chunk := pipe.read(CHUNK_BYTES):
                yield chunk
