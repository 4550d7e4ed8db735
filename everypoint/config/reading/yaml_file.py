"""YAML as people write it: numbers mean what they look like, and a mistake is explained without YAML's own terms.

YAML 1.1 reads ``0010`` as 8 and ``1:30`` as 90, so the workflow refuses a ``--configfile`` that Snakemake would
misread.
"""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Any

import yaml

from everypoint.config.reading.text import decoded
from everypoint.config.reading.yaml_mistakes import explained
from everypoint.errors import ConfigError

DEEPEST = 50  # levels of a configuration; it has eight
MOST_ADDED = 1_000_000  # characters that aliases may add to a configuration

_TEXT = "tag:yaml.org,2002:str"
_NUMBERS = {  # without YAML 1.1's octal 0010, its 1:30 in the base of 60, and its dates
    "tag:yaml.org,2002:int": r"[-+]?(0|[1-9][0-9_]*|0x[0-9a-fA-F_]+|0b[01_]+)",
    "tag:yaml.org,2002:float": r"[-+]?(([0-9][0-9_]*\.[0-9_]*|\.[0-9_]+)([eE][-+][0-9]+)?|\.(inf|Inf|INF))"
    r"|\.(nan|NaN|NAN)",
}
_BOOLEAN = "tag:yaml.org,2002:bool"
_DROPPED = {*_NUMBERS, "tag:yaml.org,2002:timestamp"}


class _StrictLoader(getattr(yaml, "CSafeLoader", yaml.SafeLoader)):  # type: ignore[misc]
    """YAML without a silent last-one-wins for a key that is written twice. Keys are text, also 0012 and off."""

    yaml_implicit_resolvers = {  # noqa: RUF012 - as PyYAML wants it
        first: [(tag, pattern) for tag, pattern in known if tag not in _DROPPED]
        for first, known in yaml.SafeLoader.yaml_implicit_resolvers.items()
    }

    def construct_mapping(self, node: yaml.MappingNode, deep: bool = False) -> dict[Any, Any]:
        seen: set[Any] = set()
        for key_node, _ in node.value:
            if not isinstance(key_node, yaml.ScalarNode):
                raise yaml.MarkedYAMLError(
                    problem="a list or mapping is used as a key", problem_mark=key_node.start_mark
                )
            key = key_node.value
            if key in seen and key != "<<":
                raise yaml.MarkedYAMLError(problem=f"key {key!r} is written twice", problem_mark=key_node.start_mark)
            seen.add(key)
            if key_node.tag in (*_NUMBERS, _BOOLEAN):
                key_node.tag = _TEXT
        return super().construct_mapping(node, deep)


def read_yaml(path: str | os.PathLike[str]) -> dict[str, Any]:
    """One YAML file as a dictionary; raises :class:`ConfigError` when it is missing, not YAML, or not a mapping."""
    try:
        data = Path(path).read_bytes()
    except OSError as error:
        raise ConfigError(f"{path} cannot be read", error.strerror or str(error)) from error
    text = decoded(data, str(path), ConfigError).text
    try:
        _check_brackets(text)
        value = _constructed(text, path)
    except RecursionError as error:
        why = f"lists or mappings lie more than {DEEPEST} deep in each other"
        raise ConfigError(f"{path} cannot be used", why, "close the brackets that are open") from error
    except yaml.YAMLError as error:
        where, why, cure = explained(text, error)
        raise ConfigError(f"{path}{where} is not valid YAML", why, cure) from error
    if value is None:
        return {}
    if not isinstance(value, dict):
        found = "a list" if isinstance(value, list) else f"the one value {short(value)}"
        raise ConfigError(
            f"{path} does not consist of keys with values", f"it contains {found}", "write KEY: VALUE lines"
        )
    return value


def short(value: Any) -> str:
    """A value in a message."""
    text = "empty" if value is None else repr(value)
    return text if len(text) <= 60 else text[:57] + "..."


def _check_brackets(text: str) -> None:
    """RecursionError where YAML is nested too deep for its parser in C, which would end the process."""
    depth = 0
    for event in yaml.parse(text, _StrictLoader):
        depth += isinstance(event, yaml.CollectionStartEvent) - isinstance(event, yaml.CollectionEndEvent)
        if depth > DEEPEST:
            raise RecursionError


def _constructed(text: str, path: str | os.PathLike[str]) -> Any:
    """The value of a YAML text. Its aliases are measured first: a few lines of them can stand for terabytes."""
    loader = _StrictLoader(text)
    try:
        node = loader.get_single_node()
        if node is None:
            return None
        if _extent(node, DEEPEST, {})[1] > MOST_ADDED + 2 * len(text):
            why = f"its aliases (*NAME) stand for more than {MOST_ADDED:,} characters"
            raise ConfigError(f"{path} cannot be used", why, "write out what you need")
        return loader.construct_document(node)
    finally:
        loader.dispose()


def _extent(node: yaml.Node, left: int, known: dict[yaml.Node, tuple[int, int]]) -> tuple[int, int]:
    """Levels and characters of a YAML node with every alias written out; RecursionError beyond ``left`` levels.

    An alias may stand in many places, or inside of itself; ``known`` remembers the nodes that were measured.
    """
    if isinstance(node, yaml.ScalarNode):
        return 0, len(node.value) + 1
    if node not in known and left > 0:
        pairs = isinstance(node, yaml.MappingNode)
        parts = [part for pair in node.value for part in pair] if pairs else node.value
        extents = [_extent(part, left - 1, known) for part in parts]
        known[node] = 1 + max((levels for levels, _ in extents), default=0), 1 + sum(size for _, size in extents)
    if node not in known or known[node][0] > left:
        raise RecursionError
    return known[node]


for _tag, _pattern in _NUMBERS.items():
    _StrictLoader.add_implicit_resolver(_tag, re.compile(f"^(?:{_pattern})$"), list("-+0123456789."))
