"""Compares the files of a data set with the clips that its last run has recorded."""

import logging
from collections.abc import Iterator
from pathlib import Path

import pyarrow as pa

from everypoint.base.artifacts.runs.run_options import load_run_options
from everypoint.config.variants import runs_of
from everypoint.data.video.sources.names import SHOT
from everypoint.dataset.assignment import Clips
from everypoint.dataset.clip_tables import SCHEMA, Row, joined
from everypoint.dataset.layout import ASSIGNMENT, DONE, UNFINISHED, Layout
from everypoint.dataset.public_paths import absolute_path
from everypoint.errors import shown, some

NO_ROW = "its shard has not finished, or the table of that shard is missing"
NO_TRACKS = "its file of tracks is missing"

logger = logging.getLogger(__name__)


def with_present_sources(rows: pa.Table, recorded: Clips, results: Path) -> pa.Table:
    """The rows with the absolute paths at which their sources are now. A table has only their public paths."""
    sources = [
        recorded.get(name if shots is None else SHOT.sub(r"\g<parent>", name), (0, ""))[1]
        or absolute_path(source, results)
        for name, shots, source in zip(*(rows[of].to_pylist() for of in ("name", "shots", "source")), strict=True)
    ]
    return rows.set_column(rows.column_names.index("source"), "source", pa.array(sources, pa.string()))


def with_missing_clips(layout: Layout, rows: pa.Table, recorded: Clips) -> pa.Table:
    """The rows of a preset, in which each clip whose table or tracks are missing is unfinished. It warns of these."""
    files = list(zip(rows["shard"].to_pylist(), rows["part"].to_pylist(), rows["status"].to_pylist(), strict=True))
    lost = {file for file in set(files) if file[2] == DONE and not layout.tracks(*file[:2]).exists()}
    missing = pa.Table.from_pylist(list(_rows_without_table(layout, rows, recorded)), SCHEMA)
    if lost:
        trackless = rows.filter([file in lost for file in files])
        for name, value in {"status": UNFINISHED, "cause": NO_TRACKS}.items():
            trackless = trackless.set_column(rows.column_names.index(name), name, pa.repeat(value, len(trackless)))
        rows, missing = rows.filter([file not in lost for file in files]), joined([trackless, missing])
    if not len(missing):
        return rows
    logger.warning(
        "%s is incomplete: the %s tracks of %d of %d clips (%s) are missing, because their shards are unfinished or "
        "have lost files. They are listed among the failures, and a run computes them.",
        *(shown(layout.results), layout.preset, len(missing), len(rows) + len(missing)),
        some(missing["name"].to_pylist(), 2),
    )
    return joined([rows, missing])


def _rows_without_table(layout: Layout, rows: pa.Table, recorded: Clips) -> Iterator[Row]:
    """A row for each recorded clip that has none. It also warns of the rows of clips that are not recorded."""
    if not recorded:
        logger.warning("%s is missing or damaged, so lost clips cannot be noticed.", shown(layout.results / ASSIGNMENT))
        return
    names = rows["name"].to_pylist()
    present = {shot["parent"] if name not in recorded and (shot := SHOT.match(name)) else name for name in names}
    if others := sorted(present - recorded.keys()):
        logger.warning("The data set still has clips that its last run has not chosen: %s.", some(others, 2))
    if absent := recorded.keys() - present:
        for name in sorted(absent - _of_other_methods(layout)):
            shard, source = recorded[name]
            yield {"name": name, "status": UNFINISHED, "cause": NO_ROW, "source": source, "shard": shard}


def _of_other_methods(layout: Layout) -> set[str]:
    """The clips that ``per_video`` keeps from this preset."""
    config = load_run_options(layout.results)
    limited = {name: own.methods for name, own in config.per_video.items() if own.methods is not None}
    run = runs_of(config).get(layout.preset) if limited else None
    return {name for name, methods in limited.items() if (run.method if run else layout.preset) not in methods}
