"""The report's pictures of what the motion models have learned from."""

import logging
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np

from everypoint.applications.report.data import VideoReport
from everypoint.applications.report.player import frames_of
from everypoint.base.artifacts.runs.fit_log import missed_motion
from everypoint.errors import EverypointError

MAX_FITS = 12  # each takes a few seconds at most and about half a megabyte, whenever the report is written
SIDE = 420  # px along the longer side of a panel
POINTS_SHARE = 0.25  # of the points at which the viewer queries a model

logger = logging.getLogger(__name__)


class Section(NamedTuple):
    """The pictures of one fit. They are drawn when the page asks for them, so that one model is loaded at a time."""

    video: VideoReport
    preset: str
    is_drawn: bool

    @property
    def has_missed_motion(self) -> bool:
        """Whether the fit warns that it has missed what moves."""
        return bool(missed_motion(self.video.results[self.preset].train_rows))

    def pairs(self) -> list[dict[str, Any]]:
        """The ``heading``, ``panels`` and ``notes`` of each pair. If there is none, one note explains why."""
        if not self.is_drawn:
            return _only(f"The report draws {MAX_FITS} fits, first those that have missed what moves.")
        try:
            return list(self._drawn_pairs()) or _only("No pair of frames has matches.")
        except EverypointError as error:
            return _only(f"The supervision cannot be shown: {error.what}.")
        except Exception:  # a plug-in's model may fail in any way without its GPU, and the report must still appear
            logger.exception("the supervision of %s cannot be drawn for %s", self.preset, self.video.name)
            return _only("The supervision cannot be shown; report/report.log has the reason.")

    def _drawn_pairs(self) -> Iterator[dict[str, Any]]:
        from everypoint.applications.inspection.choice import chosen_pairs  # these load torch
        from everypoint.applications.inspection.fit_files import FitFiles
        from everypoint.applications.inspection.supervision import BLANK, Supervision

        meta, frames, folder = self.video.meta, frames_of(self.video), self.video.folder
        if meta is None or folder is None:
            return

        def frame(t: int) -> np.ndarray:
            return BLANK if frames is None else np.asarray(frames[t])

        supervision = Supervision(FitFiles.of(folder, self.preset), meta)
        for (i, j), reason in chosen_pairs(supervision).items():
            first, second = (meta.start + meta.stride * t for t in (i, j))
            panels, notes = supervision.view(i, j, frame, SIDE, POINTS_SHARE)
            yield {"heading": f"Frames {first} to {second}: {reason}", "panels": panels, "notes": notes}


def plan_sections(videos: Sequence[VideoReport]) -> dict[str, list[Section]]:
    """The sections of each video by its name, one per finished fit. Only ``MAX_FITS`` of them are drawn."""
    fits = [
        Section(video, preset, is_drawn=False)
        for video in videos
        for preset, result in video.results.items()
        if video.folder and video.meta and result.train_rows
    ]
    drawn = set(sorted(range(len(fits)), key=lambda number: not fits[number].has_missed_motion)[:MAX_FITS])
    sections: dict[str, list[Section]] = {video.name: [] for video in videos}
    for number, fit in enumerate(fits):
        sections[fit.video.name].append(fit._replace(is_drawn=number in drawn))
    return sections


def _only(note: str) -> list[dict[str, Any]]:
    return [{"heading": "", "panels": [], "notes": [note]}]
