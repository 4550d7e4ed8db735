"""The flows of a video in files, so that they need not be computed again when it is opened the next time."""

import logging
from pathlib import Path
from typing import NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.correspondences.flow.live import LiveFlows
from everypoint.errors import ArtifactError, ResourceError

VERSION = 3  # of the flows: raise it when their code gives other ones

logger = logging.getLogger(__name__)


class KeptFlows(NamedTuple):
    """Files for the flows of the parts of one video.

    Args:
        folder: of this video alone.
        most: bytes that all files may take. Parts that come later are not kept.
        times: the frames of a part that has only key frames.
    """

    folder: Path
    most: float
    times: tuple[int, ...] = ()

    def of_frames(self, times: list[int]) -> KeptFlows:
        """The files for a part with these frames of the video."""
        are_successive = times[-1] - times[0] < len(times)
        return self._replace(times=() if are_successive else tuple(times))

    def load(self, flows: LiveFlows, first: int) -> None:
        """Take over the flows of the part that begins with frame ``first``, if they have been kept."""
        path = self._path(flows, first)
        if not path.is_file():
            return
        try:
            flows.held.restore(atomic.load_npz(path))
        except ArtifactError as error:
            logger.warning("flows are computed again: %s", error)

    def save(self, flows: LiveFlows, first: int) -> None:
        """Keep the flows of a part, if there is space."""
        path, arrays = self._path(flows, first), flows.held.arrays()
        taken = sum(file.stat().st_size for file in self.folder.glob("flows-*.npz"))
        if path.is_file() or taken + sum(array.nbytes for array in arrays.values()) > self.most:
            return
        try:
            atomic.save_npz(path, nodes=arrays["nodes"], held=arrays["held"], unit=arrays["unit"])
        except (ResourceError, OSError) as error:
            logger.warning("flows are not kept for the next time: %s", error)

    def _path(self, flows: LiveFlows, first: int) -> Path:
        made = [VERSION, flows.options.depends(), list(flows.size), flows.frames, *self.times]
        return self.folder / f"flows-{fingerprint_of(made)[:12]}-{first}.npz"
