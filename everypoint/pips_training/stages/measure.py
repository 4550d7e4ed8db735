"""Stages of the tests of PIPs++: one data set, and the table of all data sets."""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.config.pips_training import PipsTestOptions
from everypoint.errors import InputError

VERSION = 1
logger = logging.getLogger(__name__)


def measure(
    *,
    testset: str,
    options: Mapping[str, Any],
    output: str,
    device: str,
    threads: int,
    weights: str | None = None,
) -> None:
    """Write the metrics of ``testset`` (tapvid, crohd, odyssey) to ``output``, as JSON.

    ``weights`` is a model made by another target. Without it, ``options`` names the weights.
    """
    from everypoint.base.numerics.reproducible import full_precision
    from everypoint.data.assets.fetch import locate
    from everypoint.pipeline.jobs.device import prepare
    from everypoint.pips_training.data.benchmarks import videos_of
    from everypoint.pips_training.testing import measure_set
    from everypoint.trackers.trained.pips.network import PipsInference, load_network

    asked = PipsTestOptions.model_validate(dict(options))
    place = prepare(device, threads)
    network = load_network(weights or locate(asked.weights))
    inference = PipsInference(network, place, precision=asked.precision, memory=int(asked.memory_gib * 2**30))
    with full_precision():
        result = measure_set(testset, videos_of(testset, asked), inference, asked)
    if not result["videos"]:
        raise InputError(f"no video of the test set {testset} can be scored", cure="see the warnings in the log")
    atomic.write_json(output, result | {"weights": str(weights or asked.weights), "compat": asked.compat})


def summary(*, inputs: Sequence[str], output: str, text: str) -> None:
    """Write all tests as one JSON file and one text table, which also shows the published figures."""
    from everypoint.pips_training.testing import table

    found = [atomic.read_json(path) for path in inputs]
    if not found:
        raise InputError("no test set is configured", cure="set test.tapvid, test.crohd or test.odyssey")
    shown = "\n\n".join(table(result) for result in found)
    atomic.write_json(output, {result["name"]: result for result in found})
    atomic.write_text(text, shown + "\n")
    for line in shown.splitlines():
        logger.info("%s", line)
