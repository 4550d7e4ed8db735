"""Temporary files with the flows and features of the temporal windows that a second pass will open again."""

from __future__ import annotations

import contextlib
import logging
import shutil
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.correspondences.flow.kept_flows import KeptFlows
from everypoint.errors import ArtifactError, ResourceError

MAX_BYTES, MAX_FREE_SHARE = 2e9, 0.25  # that the flows may take, and the features again; of the disk's free space

logger = logging.getLogger(__name__)


class Spill(NamedTuple):
    """Keeps the windows that begin ``before`` a frame in a ``folder``. What does not fit is computed again."""

    folder: Path
    before: int
    max_bytes: float

    def flows(self, times: np.ndarray) -> KeptFlows | None:
        """The files for the flows of the window with the key frames ``times``, if it is kept."""
        return KeptFlows(self.folder, self.max_bytes) if times[0] < self.before else None

    def features(self, times: np.ndarray, compute: Callable[[], np.ndarray]) -> np.ndarray:
        """The features of that window: from their file, or computed and then saved."""
        path = self.folder / f"features-{times[0]}-{times[-1]}.npz"
        if path.is_file():
            with contextlib.suppress(ArtifactError):
                return atomic.load_npz(path)["features"]
        features = compute()
        taken = sum(file.stat().st_size for file in self.folder.glob("features-*.npz"))
        if times[0] < self.before and taken + features.nbytes <= self.max_bytes:
            try:
                atomic.save_npz(path, features=features)
            except (ResourceError, OSError) as error:
                logger.warning("features will be computed again: %s", error)
        return features


@contextlib.contextmanager
def spilling(before: int, folder: Path | None) -> Iterator[Spill]:
    """A spill in a job's ``folder``, where a resumed job finds it, or else in a temporary one."""
    with contextlib.ExitStack() as stack:
        folder = folder or Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="everypoint-spill-")))
        folder.mkdir(parents=True, exist_ok=True)
        yield Spill(folder, before, min(MAX_BYTES, MAX_FREE_SHARE * shutil.disk_usage(folder).free))
