"""The versions of Snakemake that the workflow runs with.

The modules of this package replace private parts of Snakemake, which any minor release may change
without an error: old results would pass for new ones, or models would be trained again. pyproject.toml allows only the
tested releases, but clusters and conda often bring their own. CONTRIBUTING.md explains how to allow another one.
"""

from __future__ import annotations

import re
from importlib.metadata import version

from everypoint.errors import MissingPackageError, ends_with_a_sentence

FIRST, END = (9, 27), (9, 28)
REQUIREMENT = f"snakemake>={FIRST[0]}.{FIRST[1]},<{END[0]}.{END[1]}"


@ends_with_a_sentence()
def require_tested_snakemake() -> None:
    """End the process with one sentence if the installed Snakemake is not a tested one."""
    installed = version("snakemake")
    if not FIRST <= tuple(map(int, re.findall(r"\d+", installed)[:2])) < END:
        raise MissingPackageError(
            f"the workflow has not been tested with Snakemake {installed}",
            "it might take old results for new ones",
            f'run `python -m pip install "{REQUIREMENT}"`',
        )
