"""Gives origins to the results of releases that noted none, so that their models are not trained again."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.artifacts.video import EXTRACTED
from everypoint.pipeline.plan.patches.origins import (
    FRAMES,
    Job,
    Made,
    Origins,
    pixels_of,
    stage_of,
    value_of,
    without_version,
)
from everypoint.pipeline.plan.rule_names import rule_of

SHARD = re.compile(r"/\d+of\d+(/.*)?$")


class AdoptingOrigins(Origins):
    """Origins that fall back on Snakemake's own records."""

    def _adopt(self, job: Job) -> None:
        """Give an origin to outputs that have none, if Snakemake's records show that they are valid."""
        if job in self._adopted:
            return
        self._adopted.add(job)
        for file in job.output:
            if self._name(job, file) in self._files(job) or not (record := self._records.metadata(file)):
                continue
            version = self._version_in(record.params or [], job)
            if version is not None and self._had_the_same_inputs(job, record):
                pixels = pixels_of(file) or pixels_of(file, EXTRACTED) if self._name(job, file) == FRAMES else ""
                self._set(job, file, Made(self.origin(job), version, record.endtime or 0.0, pixels=pixels))

    def _version_in(self, recorded: list[str], job: Job) -> int | None:
        """The version of a record whose other parameters are those of a job; else None.

        It is 0 for a model that only lacks options which an update has added to its preset.
        """
        current = self._records.parameters(job)
        version = _version_of(recorded, current, job.params.version)
        if version is not None or rule_of(job) != "optimize":
            return version
        then = next((value for value in map(value_of, recorded) if isinstance(value, dict)), {})
        chosen = {key for name in ("all", job.wildcards.preset) for key in _keys(self._overrides.get(name))}
        options = repr(_only_known(job.params.options, then, chosen))
        current = [options if isinstance(value_of(one), dict) else one for one in current]
        return None if _version_of(recorded, current, job.params.version) is None else 0

    def _had_the_same_inputs(self, job: Job, record: Any) -> bool:
        """Whether a record names the inputs that a job has now, and none of them has changed since."""
        inputs = {file: of for file, of in self._records.inputs_of(job).items() if rule_of(of) != "networks"}
        own = f"{job.wildcards.video}/{stage_of(job)}/"  # parts of features
        then, now = (
            {SHARD.sub("", name) for name in names if not name.startswith(own)}
            for names in (record.input or [], map(self._relative, inputs))
        )
        if then != now:
            return False
        for maker in {maker for maker in inputs.values() if rule_of(maker) != "features_part"}:
            if not self.is_known(maker) and not any(map(self._records.metadata, maker.output)):
                if any(map(os.path.exists, maker.output)):
                    return False
            elif not self.is_valid(maker):
                return False
            elif any(made and made.since > record.endtime for made in self._of(maker)):
                sums = {file: record.input_checksums.get(self._relative(file)) for file in maker.output}
                if not any(_has_checksum(file, checksum) for file, checksum in sums.items()):
                    return False
        return True


def _keys(options: Any) -> Iterator[str]:
    """The keys of nested options."""
    if isinstance(options, Mapping):
        for key, value in options.items():
            yield from (key, *_keys(value))


def _only_known(now: Any, then: Any, chosen: set[str]) -> Any:
    """Options without the keys that earlier ones lack, unless the user has chosen them."""
    if not (isinstance(now, dict) and isinstance(then, dict)):
        return now
    return {key: _only_known(of, then.get(key), chosen) for key, of in now.items() if key in then or key in chosen}


def _version_of(recorded: list[str], current: list[str], version: int) -> int | None:
    """The version of a record whose other parameters are the current ones; else None. Records do not name them."""
    wanted = without_version(current, version)
    return next((old for old in range(version, 0, -1) if without_version(recorded, old) == wanted), None)


def _has_checksum(file: str, checksum: str | None) -> bool:
    return bool(checksum and os.path.isfile(file) and checksum.endswith(sha256_of(Path(file))))
