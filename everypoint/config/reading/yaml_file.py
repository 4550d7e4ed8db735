"""YAML as people write it: numbers mean what they look like, and keys are text.

YAML 1.1 reads ``0010`` as 8 and ``1:30`` as 90, so the workflow refuses a ``--configfile`` that Snakemake would
misread.
"""

import os
import re
from pathlib import Path
from typing import Any

import yaml

from everypoint.config.reading.text import decoded
from everypoint.errors import ConfigError

DEEPEST = 50  # levels of a configuration; it has eight
MOST_VALUES = 1_000_000  # of a configuration, with its aliases written out

_TEXT = "tag:yaml.org,2002:str"
_NUMBERS = {  # without YAML 1.1's octal 0010, its 1:30 in the base of 60, and its dates
    "tag:yaml.org,2002:int": r"[-+]?(0|[1-9][0-9_]*|0x[0-9a-fA-F_]+|0b[01_]+)",
    "tag:yaml.org,2002:float": r"[-+]?(([0-9][0-9_]*\.[0-9_]*|\.[0-9_]+)([eE][-+][0-9]+)?|\.(inf|Inf|INF))"
    r"|\.(nan|NaN|NAN)",
}
_BOOLEAN = "tag:yaml.org,2002:bool"
_DROPPED = {*_NUMBERS, "tag:yaml.org,2002:timestamp"}
SafeLoader: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)  # libyaml's is ten times as fast, but optional


class _StrictLoader(SafeLoader):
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
        _check_size(text, path)
        value = yaml.load(text, _StrictLoader)
    except yaml.MarkedYAMLError as error:
        mark, lines = error.problem_mark, [*re.split(r"\r\n|\r|\n", text), ""]
        why = f"{error.problem} in {short(lines[mark.line])}"  # whose repr shows tabs and no-break spaces
        if error.context_mark and error.context_mark.line != mark.line:
            why += f", {error.context} that begins in line {error.context_mark.line + 1}"
        raise ConfigError(f"{path} line {mark.line + 1}, column {mark.column + 1} is not valid YAML", why) from error
    except yaml.YAMLError as error:
        raise ConfigError(f"{path} is not valid YAML", str(error).splitlines()[0]) from error
    if value is None:
        return {}
    if not isinstance(value, dict):
        found = "a list" if isinstance(value, list) else f"the one value {short(value)}"
        raise ConfigError(
            f"{path} does not consist of keys with values", f"it contains {found}", "write KEY: VALUE lines"
        )
    return value


def utf8_text(path: str | os.PathLike[str]) -> str:
    """The text of a file as Snakemake reads it; raises :class:`ConfigError` if it has another encoding."""
    text, encoding = decoded(Path(path).read_bytes(), str(path), ConfigError)
    if not encoding.startswith("utf-8"):
        why = f"it is saved as {encoding}, but Snakemake reads only UTF-8"
        raise ConfigError(f"{path} cannot be used", why, "save it as UTF-8, or use everypoint run")
    return text


def short(value: Any) -> str:
    """A value in a message."""
    text = "empty" if value is None else repr(value)
    return text if len(text) <= 60 else text[:57] + "..."


def _check_size(text: str, path: str | os.PathLike[str]) -> None:
    """Refuse what would crash the parser by its depth, or fill the memory: a few aliases can stand for terabytes."""
    values, opened, anchored = 0, [], {}  # opened: the anchor of each open collection, and the values before it
    for event in yaml.parse(text, _StrictLoader):
        if isinstance(event, yaml.CollectionStartEvent):
            opened.append((event.anchor, values))
            anchored[event.anchor] = MOST_VALUES  # for an alias inside its own collection
        elif isinstance(event, yaml.CollectionEndEvent):
            anchor, before = opened.pop()
            anchored[anchor] = values - before
        values += anchored.get(event.anchor, 1) if isinstance(event, yaml.AliasEvent) else 1
        if len(opened) > DEEPEST or values > MOST_VALUES:
            why = f"it has more than {DEEPEST} levels, or with its aliases (*NAME) more than {MOST_VALUES:,} values"
            raise ConfigError(f"{path} cannot be used", why)


for _tag, _pattern in _NUMBERS.items():
    _StrictLoader.add_implicit_resolver(_tag, re.compile(f"^(?:{_pattern})$"), list("-+0123456789."))
