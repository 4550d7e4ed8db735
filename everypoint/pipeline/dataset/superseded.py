"""Notes which clips have tracks of other options than the last run's, because it was stopped or has failed on them.

Their digests cannot tell that, because these also differ between clips with other ranges or files beside them.
"""

from __future__ import annotations

import logging
from pathlib import Path
from typing import NamedTuple

import pyarrow as pa

from everypoint.base.artifacts import atomic
from everypoint.data.video.cache import recall
from everypoint.errors import some
from everypoint.pipeline.dataset.layout import Layout

logger = logging.getLogger(__name__)


class Superseded(NamedTuple):
    """What a run has found when it started: the former digest of options by clip, and what has changed."""

    digests: dict[str, str]
    why: str = ""

    @classmethod
    def load(cls, layout: Layout) -> Superseded:
        """Those of a preset's last run."""
        return recall(_path(layout), cls) or cls({})

    def save(self, layout: Layout) -> None:
        """Write them into the folder of results."""
        if self.digests:
            atomic.write_json(_path(layout), self)
        else:
            _path(layout).unlink(missing_ok=True)


def _path(layout: Layout) -> Path:
    return layout.results / f".superseded.{layout.preset}.json"


def warn_of_mixed_options(layout: Layout, clips: pa.Table) -> None:
    """Log a warning if these clips were not all tracked with the options of the last run, or by one release."""
    digests, why = Superseded.load(layout)
    rows = zip(clips["name"].to_pylist(), clips["options"].to_pylist(), strict=True) if digests else ()
    if names := [name for name, digest in rows if digests.get(name) == digest]:
        logger.warning(
            "%d of %d clips (%s) still have the tracks of earlier options. The %s, but the last run was stopped or "
            "has failed on them. Repeat it, or run with the earlier options.",
            *(len(names), len(clips), some(names, 2), why),
        )
    if len({version.partition("+")[0] for version in clips["version"].unique().to_pylist()}) > 1:
        logger.warning(
            "The clips were tracked by different versions; `everypoint run --recompute-outdated` mends that."
        )
