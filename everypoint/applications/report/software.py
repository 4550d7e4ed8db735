"""What made the results: versions of the software and the weights that the presets use, with their licences."""

from __future__ import annotations

import importlib.metadata
import os
import platform
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from everypoint import __version__
from everypoint.data.assets.registry import registry

PACKAGES = ("torch", "numpy", "scipy", "opencv-python-headless", "av", "timm", "snakemake")


def software_used(presets: Mapping[str, Mapping[str, Any]]) -> dict[str, Any]:
    """What the report lists: ``versions``, ``weights``, the descriptions of ``presets``, and the ``machine``.

    ``presets`` holds the ``description`` of each preset and its ``weights`` as :func:`weights_used` reads them.
    """
    return {
        "versions": versions(),
        "weights": weights_used({name: about["weights"] for name, about in presets.items()}),
        "presets": {name: about["description"] for name, about in presets.items()},
        "machine": f"{platform.system()} {platform.machine()}, {os.cpu_count()} CPU cores",
    }


def versions() -> list[dict[str, str]]:
    """Name, version and licence of Python and of the packages that shape the result, where installed."""
    rows = [{"name": "everypoint", "version": __version__, "licence": "MIT"}]
    rows += [{"name": "Python", "version": platform.python_version(), "licence": "PSF-2.0"}]
    for name in PACKAGES:
        try:
            found = importlib.metadata.metadata(name)
        except importlib.metadata.PackageNotFoundError:
            continue
        rows.append({"name": name, "version": str(found["Version"]), "licence": _licence(found)})
    return rows


def _licence(found: Any) -> str:  # an email.message.Message
    """The licence a package states: its SPDX expression, its classifier, or a short licence field."""
    stated = found.get("License-Expression")
    if stated:
        return str(stated)
    classifiers = [text for text in found.get_all("Classifier") or [] if text.startswith("License ::")]
    if classifiers:
        return classifiers[0].rsplit(" :: ", 1)[-1]
    text = str(found.get("License") or "")
    return text if len(text) < 40 and "\n" not in text else ""


def weights_used(weights: Mapping[str, Sequence[tuple[str, str]]]) -> list[dict[str, str]]:
    """One row per weight file: name, licence, sha256, note, and what uses it (``chain: flow; best: flow, features``).

    ``weights`` lists for each preset the sections that name weights: ``{"best": [("direct", "raft-sintel")]}``.
    """
    uses: dict[str, dict[str, list[str]]] = {}
    for preset, named in weights.items():
        for section, name in named:
            uses.setdefault(name, {}).setdefault(preset, []).append(section)
    return [_weight_row(name, used) for name, used in uses.items()]


def _weight_row(weights: str, used: Mapping[str, list[str]]) -> dict[str, str]:
    row = {"used_by": "; ".join(f"{preset}: {', '.join(stages)}" for preset, stages in used.items())}
    asset = registry().get(weights)
    if asset is None:  # a file of the user's own
        return row | {"name": Path(weights).name, "licence": "not known: your own file", "sha256": "", "note": ""}
    known = {"name": asset.name, "licence": asset.licence, "sha256": asset.sha256 or "", "note": asset.note or ""}
    return row | known
