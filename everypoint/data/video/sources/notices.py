"""Tells what a container or a list has besides its clips and failures: what is left out, and what is in doubt."""

import logging
from collections.abc import Iterable
from typing import NamedTuple

from everypoint.errors import shown, some

SUBJECTS_SHOWN = 3

logger = logging.getLogger(__name__)


class Notice(NamedTuple):
    """A statement about one episode, camera, file or column. All that have the same ``reason`` share a line."""

    reason: str
    subject: str


def report(notices: Iterable[Notice]) -> None:
    """Log one warning per reason, which names its first subjects and counts the others."""
    subjects: dict[str, list[str]] = {}
    for reason, subject in dict.fromkeys(notices):
        subjects.setdefault(reason, []).append(subject)
    for reason, names in subjects.items():
        logger.warning("%s: %s.", shown(reason), shown(some(names, SUBJECTS_SHOWN)))
