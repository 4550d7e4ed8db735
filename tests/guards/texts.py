"""Forbidden text in any file: hosts of package registries, paths of one machine, unsafe unpickling."""

import re
from collections.abc import Iterator

from tests.guards import Finding

REGISTRY = re.compile(
    r"\bpypi\.(?:org|python)|python" + r"hosted\.|\banaconda\.(?:org|com)|download\.pytorch\.org/whl|\bpypi\.nvidia"
    r"|--(?:extra-|default-)?index" + r"(?:-url)?\b|find" + r"-links|registry\.npmjs|https?://\S+\.whl\b"
)
MACHINE_PATH = re.compile(
    r"(?:(?<=//)|(?<![\w.~})>*/$%-]))/(?:work|root|home|farm|tmp|Users|scratch|mnt)(?:/|\b)(?!\.)"
)
UNSAFE_LOAD = re.compile(r"allow_pickle=(?!False)\w+|weights_only=(?!True)\w+")


def registry_hosts(text: str) -> Iterator[Finding]:
    """Hosts of package registries: an installation must follow the settings of the machine."""
    yield from _lines(text, REGISTRY, "names a package registry")


def machine_paths(text: str) -> Iterator[Finding]:
    """Absolute paths that exist on one machine only."""
    yield from _lines(text, MACHINE_PATH, "names a path of one machine")


def unsafe_loads(text: str) -> Iterator[Finding]:
    """Options that let numpy or torch run code from a file."""
    yield from _lines(text, UNSAFE_LOAD, "may run code from a file")


def _lines(text: str, pattern: re.Pattern[str], what: str) -> Iterator[Finding]:
    for number, line in enumerate(text.splitlines(), 1):
        if match := pattern.search(line):
            yield Finding(number, f"{what}: {match[0]}")
