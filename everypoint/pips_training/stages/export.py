"""Stages of the export of training clips: the index, the clips of one shard, and a summary."""

import logging
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.config.pips_training import ExportOptions
from everypoint.pipeline.jobs.parts import part_of, part_range

VERSION = 1

log = logging.getLogger(__name__)


def index(*, options: Mapping[str, Any], seed: int, output: str) -> None:
    """List the sequences and count the clips. ``output`` is ``index.json`` in the export's folder."""
    from everypoint.pips_training.data.export import write_index

    made = write_index(Path(output).parent, ExportOptions.model_validate(dict(options)), seed)
    log.info("%d clips of %d sequences", made["clips"], len(made["sequences"]))


def clips(*, index: str, shard: str, output: str) -> None:
    """Make the missing clips of one shard (``2of8``) and write their number to ``output``."""
    from everypoint.pips_training.data.export import Export, export_clips

    export = Export(Path(index).parent)
    atomic.write_json(output, export_clips(export, part_range(len(export), *part_of(shard))))


def summary(*, inputs: Sequence[str], output: str) -> None:
    """Add up all shards: the number of clips, and the reasons why other windows gave none."""
    counts = [atomic.read_json(shard) for shard in inputs]
    failed = sum((Counter(count["failed"]) for count in counts), Counter[str]())
    unreadable = [text for count in counts for text in count["unreadable"]]
    total, made = (sum(count[name] for count in counts) for name in ("total", "clips"))
    atomic.write_json(output, {"total": total, "clips": made, "failed": dict(failed), "unreadable": unreadable})
    log.info("%d of %d windows gave a clip", made, total)
    for reason, count in failed.most_common():
        log.info("%d gave none: %s", count, reason)
    for text in dict.fromkeys(unreadable):
        log.warning("%s", text)
