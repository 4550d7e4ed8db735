"""The pictures of what a run's motion models have learned from, as the page asks for them."""

import functools
import threading
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from everypoint.base.artifacts.video import VideoMeta

if TYPE_CHECKING:
    from collections.abc import Callable

    from everypoint.applications.inspection.supervision import Supervision

SIDE = 640  # px along the longer side of a panel
CACHED_FITS = 2


class SupervisionViews:
    """Draws pairs of frames for the fits in a video's folder of ``results``, one request at a time."""

    def __init__(self, results: Path, meta: VideoMeta) -> None:
        self._results, self._meta, self._lock = results, meta, threading.Lock()
        self._supervision = functools.lru_cache(CACHED_FITS)(self._open)

    def data(self, preset: str, i: int, j: int, frame: Callable[[int], np.ndarray]) -> dict[str, Any]:
        """The ``panels`` and ``notes`` of a pair as JSON; raises :class:`EverypointError` if there are none."""
        with self._lock:
            supervision = self._supervision(preset)
            supervision.check_pair(i, j)
            view = supervision.view(i, j, frame, SIDE)
        panels = [
            {"title": panel.title, "image": panel.data_url, "legend": [entry._asdict() for entry in panel.legend]}
            for panel in view.panels
        ]
        return {"panels": panels, "notes": view.notes}

    def _open(self, preset: str) -> Supervision:
        from everypoint.applications.inspection.fit_files import FitFiles  # these take seconds to load
        from everypoint.applications.inspection.supervision import Supervision

        return Supervision(FitFiles.of(self._results, preset), self._meta)
