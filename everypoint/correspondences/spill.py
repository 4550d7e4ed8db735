"""A disk cache for the flows and features of the steps that are passed in both directions of time."""

import contextlib
import logging
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.scratch import scratch_folder
from everypoint.config.cost import SPILL_BYTES
from everypoint.correspondences.flow.kept_flows import KeptFlows
from everypoint.errors import ArtifactError, ResourceError

MAX_FREE_SHARE = 0.25  # of the disk's free space, for the flows and again for the features

logger = logging.getLogger(__name__)


class Spill(NamedTuple):
    """The cache of the steps whose first key frames lie in ``starts``. What does not fit is computed again."""

    folder: Path
    starts: range
    max_bytes: float  # of the flows, and again of the features

    def flow_cache(self, times: np.ndarray) -> KeptFlows | None:
        """The cache for the flows of the step with the key frames ``times``; None if it is passed only once."""
        return KeptFlows(self.folder, self.max_bytes) if int(times[0]) in self.starts else None

    def features(self, times: np.ndarray, compute: Callable[[], np.ndarray]) -> np.ndarray:
        """The features of the step with the key frames ``times``: from the cache, or computed and then cached."""
        path = self.folder / f"features-{times[0]}-{times[-1]}.npz"
        if path.is_file():
            with contextlib.suppress(ArtifactError):
                return atomic.load_npz(path)["features"]
        features = compute()
        taken = sum(file.stat().st_size for file in self.folder.glob("features-*.npz"))
        if int(times[0]) in self.starts and taken + features.nbytes <= self.max_bytes:
            try:
                atomic.save_npz(path, features=features)
            except (ResourceError, OSError) as error:
                logger.warning("features will be computed again: %s", error)
        return features


@contextlib.contextmanager
def open_spill(starts: range, folder: Path | None) -> Iterator[Spill | None]:
    """A :class:`Spill` in a job's ``folder``, where a resumed job finds it, or else in a temporary one.

    It is None if no folder can be made.
    """
    with contextlib.ExitStack() as stack:
        try:
            folder = folder or stack.enter_context(scratch_folder())
            folder.mkdir(parents=True, exist_ok=True)
            spill = Spill(folder, starts, min(SPILL_BYTES, MAX_FREE_SHARE * shutil.disk_usage(folder).free))
        except OSError as error:
            logger.warning("flows and features will be computed again: %s", error)
            spill = None
        yield spill
