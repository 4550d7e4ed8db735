"""The options that cannot be used together."""

import logging
from collections.abc import Mapping

from everypoint.config.user import Config
from everypoint.config.variants import Run
from everypoint.errors import ConfigError
from everypoint.pipeline.plan.lists.selection import is_selection

logger = logging.getLogger(__name__)


def check_combinations(config: Config, runs: Mapping[str, Run], source: str) -> None:
    """Raise :class:`ConfigError` for options that do not combine, and warn of those that have no effect."""
    shards, imported = config.shards.size, any(run.preset.reads_checkpoint for run in runs.values())
    horizon = config.queries.horizon or any(own.queries.get("horizon") for own in config.per_video.values())
    refusals = (
        (shards and imported, "the preset imported cannot be used with shards", "run it without shards"),
        (horizon and not shards, "queries.horizon needs shards", "set shards.size, or pass --shard-size"),
        (horizon and config.geometry.enabled, "queries.horizon cannot be used with geometry", "leave one of them out"),
        (
            config.dataset and is_selection(config),
            "a list of videos cannot be used beside a data set",
            "set videos or dataset to null",
        ),
    )
    for applies, what, cure in refusals:
        if applies:
            raise ConfigError(f"{source}: {what}", cure=cure)
    if shards and config.dense.frames:
        logger.warning("dense has no effect with shards.")
    if shards and config.exports:
        logger.warning("exports has no effect with shards; `everypoint export --clip NAME` writes those of one clip.")
