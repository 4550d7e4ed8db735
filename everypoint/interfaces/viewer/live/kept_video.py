"""The video of a recording, and beside it the queries with which ``view`` and ``run`` track the same points."""

import logging
import queue
import threading
from collections.abc import Iterator
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.data.points.queries_csv import Place
from everypoint.data.points.saving import write_tracks
from everypoint.data.video.decoding.pixels import resize_frame
from everypoint.data.video.writing.encode import write_live
from everypoint.errors import EverypointError
from everypoint.geometry import scale_raster
from everypoint.interfaces.viewer.live.base import Frame
from everypoint.interfaces.viewer.live.queries import endless_video

BACKLOG_BYTES = 300e6  # of images that wait for the encoder
NO_IMAGE = np.zeros((0, 0, 3), np.uint8)  # of a frame whose image was dropped to save memory

logger = logging.getLogger(__name__)


class KeptVideo:
    """Encodes frames in a thread, each at its own time, and at the size of the ``first``.

    The video has one frame per row of the tracks. If the encoder falls far behind, it therefore repeats an image.
    """

    def __init__(self, path: Path, first: Frame, fps: float, aspect: float) -> None:
        self._path, self.first = path, first
        self._meta = endless_video(path.stem, fps, first.image.shape)
        self._frames: queue.SimpleQueue[Frame | None] = queue.SimpleQueue()
        self._final: dict[str, list[Place]] = {}  # the queries of final files
        self._saved: dict[str, list[Place]] = {}  # these, and the provisional ones
        self._repeated = 0
        self.error: EverypointError | None = None
        self._thread = threading.Thread(target=self._encode, args=[aspect], daemon=True)
        self._thread.start()

    def add(self, frame: Frame) -> None:
        """Queue the next frame, without waiting for the encoder."""
        is_behind = self._frames.qsize() * frame.image.nbytes > BACKLOG_BYTES
        self._frames.put(frame._replace(image=NO_IMAGE) if is_behind else frame)

    def add_queries(self, tracks: Tracks, *, final: bool) -> None:
        """Save the queries of the points that are visible for the first time in these tracks.

        A recording saves its tracks every few seconds, and later once more as a ``final`` file. That file also knows
        the points that were clicked or started again in the meantime, so its queries overwrite the provisional ones.
        """
        size = self._meta.size
        xy = scale_raster(tracks.queries[:, 1:], tracks.frame_size, size).clip(0, size[::-1])
        numbers = tracks.source_frames[tracks.queries[:, 0].astype(int)]
        known = self._final if final else self._saved
        shown = {str(tracks.query_ids[n]): n for n in np.flatnonzero(tracks.visible.any(0))}
        new = {name: [Place(int(numbers[n]), *xy[n].tolist())] for name, n in shown.items() if name not in known}
        if new:
            write_tracks(self._path.with_suffix(".queries.csv"), self._meta, new)
        self._saved |= new
        if final:
            self._final |= new

    def close(self) -> None:
        """Finish the video. Raises :class:`ResourceError` if it cannot be written."""
        self._frames.put(None)
        self._thread.join()
        if self.error:
            raise self.error
        if self._repeated:
            logger.warning(
                "this machine was too slow for the video, so %d frames repeat the one before", self._repeated
            )

    def _encode(self, aspect: float) -> None:
        try:
            write_live(self._path, self._images(), self._meta.size, self._meta.fps, aspect)
        except EverypointError as error:
            self.error = error

    def _images(self) -> Iterator[tuple[np.ndarray, float]]:
        image = self.first.image
        while frame := self._frames.get():
            if frame.image.size:
                image = resize_frame(frame.image, self._meta.size)
            else:
                self._repeated += 1
            yield image, frame.seconds - self.first.seconds
