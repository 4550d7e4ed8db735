"""Reports how much of a fit's supervision lies on the subject."""

import logging
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.artifacts.matches import Matches
from everypoint.motion.training.batches import Batch
from everypoint.supervision.subject import Subject

BATCH_SHARE = "subject_share"  # in a row of train.jsonl: of the last batch before it
TESTED_MATCHES = 1_000_000  # about so many of a larger table

logger = logging.getLogger(__name__)


class SubjectLog:
    """Measures the subject's share of the pixels, of the matches or long tracks, and of the batches of one fit."""

    def __init__(self, subject: Subject, data: Matches | LongTracks) -> None:
        self._subject, self._size = subject, data.size
        if isinstance(data, Matches):
            kind, on_subject = "matches", subject.of_matches(data, stride=1 + len(data) // TESTED_MATCHES)
        else:
            kind, on_subject = "points of the long tracks", subject.of_tracks(data)[data.visible]
        name = "the marked subject" if subject.is_marked else "the moving subject"
        self._inputs = f"{name} has {_percent(subject.masks)} of the pixels, {_percent(on_subject)} of the {kind}"

    def row(self, batch: Batch) -> dict[str, float]:
        """The entry of a row of ``train.jsonl``, from the last batch before it."""
        frames, xy = batch.i.cpu().numpy(), batch.xy_i.cpu().numpy()
        return {BATCH_SHARE: round(float(self._subject.contains(frames, xy, self._size).mean()), 4)}

    def log(self, rows: Sequence[Mapping[str, Any]]) -> None:
        """Log the three shares. That of the batches is the mean of these rows of ``train.jsonl``."""
        if shares := [row[BATCH_SHARE] for row in rows if BATCH_SHARE in row]:
            logger.info("%s and %s of the batches", self._inputs, _percent(np.array(shares)))


def _percent(shares: np.ndarray) -> str:
    return f"{100 * shares.mean():.1f} %"
