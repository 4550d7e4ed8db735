"""Notes which clips have tracks of other options than the last run's, because it was stopped or has failed on them.

Their digests cannot tell that, because these also differ between clips with other ranges or files beside them.
"""

import logging
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

import pyarrow as pa
import pyarrow.compute as pc

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.key import Key
from everypoint.data.video.cache import recall
from everypoint.dataset.layout import DONE, UNFINISHED, Layout
from everypoint.errors import some

logger = logging.getLogger(__name__)


class Superseded(NamedTuple):
    """What a run has found when it started: the former digest of options by clip, and what has changed.

    ``keys`` are those of the stages in that run, without the files of a clip.
    """

    digests: dict[str, str]
    why: str = ""
    keys: Mapping[str, Key] = {}

    @classmethod
    def load(cls, layout: Layout) -> Superseded:
        """Those of a preset's last run."""
        return recall(_path(layout), cls) or cls({})

    def save(self, layout: Layout) -> None:
        """Write them into the folder of results."""
        atomic.write_json(_path(layout), self)


def _path(layout: Layout) -> Path:
    return layout.results / f".superseded.{layout.preset}.json"


def without_superseded(layout: Layout, rows: pa.Table) -> pa.Table:
    """The rows of a preset, in which each clip that still has the tracks of earlier options is unfinished."""
    digests, why, _ = Superseded.load(layout)
    if not digests:
        return rows
    columns = (rows[name].to_pylist() for name in ("name", "options", "status"))
    is_old = [status == DONE and digests.get(name) == digest for name, digest, status in zip(*columns, strict=True)]
    if not any(is_old):
        return rows
    for name, value in {"status": UNFINISHED, "cause": f"it has not been tracked since {why}"}.items():
        rows = rows.set_column(rows.column_names.index(name), name, pc.if_else(pa.array(is_old), value, rows[name]))
    logger.warning(
        "%d of %d clips (%s) are listed among the failures, because %s, and the last run has not finished them. "
        "Repeat it, or run with the earlier options.",
        *(sum(is_old), len(rows), some(rows["name"].filter(is_old).to_pylist(), 2), why),
    )
    return rows
