"""Merging and checking options. Every mistake becomes one sentence that names the file, the key and the cure."""

import difflib
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, get_origin

from pydantic import BaseModel, ValidationError

from everypoint.config.base import Method, method_named, methods_of, type_arguments
from everypoint.config.reading.yaml_file import short
from everypoint.errors import ConfigError, nearest

TOP_LEVEL = "/"  # the path of the whole configuration, seen from one of its parts
MIN_TYPO_SIMILARITY = 0.8  # of an unknown key to a known one of its section, see difflib

_WORDS = {  # pydantic's kinds of mistakes that Python's names would explain badly
    "model_type": "it should be keys and values",
    "dict_type": "it should be keys and values",
    "tuple_type": "it should be a list",
    "list_type": "it should be a list",
    "string_type": "it should be text",
}


def deep_merge(base: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    """``base`` with ``changes`` laid over it, key by key through nested mappings; other values are replaced."""
    merged = dict(base)
    for key, value in changes.items():
        old = merged.get(key)
        merged[key] = deep_merge(old, value) if isinstance(old, Mapping) and isinstance(value, Mapping) else value
    return merged


def checked[Model: BaseModel](
    model: type[Model], value: Any, source: str, outside: Mapping[str, type[BaseModel]] | None = None
) -> Model:
    """``value`` as ``model``; raises :class:`ConfigError` with one sentence over at most three mistakes.

    ``outside`` has the other parts of the configuration by their path. A misplaced key may belong to one of them.
    """
    try:
        return model.model_validate(value)
    except ValidationError as error:
        errors = error.errors()
        places = [item["loc"] for item in errors]
        # a list whose items are all wrong is not also too short
        told = [item for item in errors if item["type"] != "too_short" or not _below(item["loc"], places)]
        mistakes = [_mistake(model, value, item, outside or {}) for item in told]
        shown = "; ".join(mistakes[:3])
        more = f"; and {len(mistakes) - 3} more" if len(mistakes) > 3 else ""
        raise ConfigError(f"{source}: {shown}{more}") from error


def _below(place: tuple, places: Iterable[tuple]) -> bool:
    return any(len(other) > len(place) and other[: len(place)] == place for other in places)


def _mistake(
    model: type[BaseModel], value: Any, item: Mapping[str, Any], outside: Mapping[str, type[BaseModel]]
) -> str:
    """One pydantic error in words."""
    path = [str(part) for part in item["loc"]]
    if item["type"] == "extra_forbidden":
        section = _model_at(model, value, path[:-1])
        place = f" under {'.'.join(path[:-1])}" if path[1:] else ""
        if issubclass(section, Method):
            place += f" of kind {section.model_fields['kind'].default}"
        homes = _sections_with(path[-1], model, value, outside)
        return f"unknown key {path[-1]!r}{place}, {_advice(path, section, homes)}"
    if item["type"] == "missing":
        return f"{'.'.join(path)} is missing"
    if path[-1:] == ["[key]"] or item["type"] == "invalid_key":
        place = ".".join(path[: -2 if path[-1] == "[key]" else -1])
        return f"the key {item['input']!r}{f' under {place}' if place else ''} should be text"
    if item["type"] == "string_type" and (why := _why_not_text(item["input"])):
        return f"{'.'.join(path)} should be text, but {why}; put it in 'quotation marks'"
    message = item["msg"].removeprefix("Value error, ")
    message = message[:1].lower() + message[1:]
    if item["type"] == "value_error" and isinstance(item["input"], Mapping):
        return f"{'.'.join(path)}: {message}" if path else message  # what does not fit together is all of the section
    message = re.sub(" after validation, not [0-9]+$", "", message.replace("tuple should have", "it should have"))
    return f"{'.'.join(path) or 'the file'} is {short(item['input'])}, but {_WORDS.get(item['type'], message)}"


def _why_not_text(value: Any) -> str:
    """Why YAML has read an unquoted word as this value; empty if the value does not look like such a word."""
    if isinstance(value, bool):
        return f"YAML reads {'on, yes and true' if value else 'off, no and false'} as a boolean"
    if isinstance(value, Mapping) and list(value.values()) == [None]:
        return f"YAML reads {{{next(iter(value))}}} as a section"
    return ""


def _advice(path: list[str], section: type[BaseModel], homes: list[str]) -> str:
    """What to do about the unknown key at ``path``. ``homes`` are the sections that have a key of this name."""
    *parents, key = path
    if key == "backend":
        return "it is now called 'kind'"
    misspelt = difflib.get_close_matches(key, section.model_fields, n=1, cutoff=MIN_TYPO_SIMILARITY)
    of_other_kind = issubclass(section, Method) and any(key in kind.model_fields for kind in _other_kinds(section))
    if misspelt or of_other_kind or not homes:
        return nearest(key, section.model_fields)
    below = [home for home in homes if parents and home.startswith(".".join(parents) + ".")]
    return "it belongs " + " or ".join(_place(home, parents) for home in (below or homes)[:3])


def _place(home: str, parents: list[str]) -> str:
    """Where the section ``home`` is, for somebody who has written a key under ``parents``."""
    if home == TOP_LEVEL:
        return "at the top level of the file"
    if home.startswith(TOP_LEVEL):
        return f"under {home.removeprefix(TOP_LEVEL + '.')}, at the top level of the file"
    return f"under {home}" if home else f"beside {parents[0]}, not under it"


def _other_kinds(method: type[Method]) -> Iterable[type[Method]]:
    """All methods of the same stage."""
    return methods_of(next(base for base in method.__mro__ if Method in base.__bases__)).values()


def _sections_with(key: str, model: type[BaseModel], value: Any, outside: Mapping[str, type[BaseModel]]) -> list[str]:
    """The paths of the sections that have this key, the shallowest first. Those in ``model`` take precedence."""
    paths = [path for path, section in _sections(model, value, ()) if key in section.model_fields]
    for root, other in {} if paths else outside.items():
        paths += [path for path, section in _sections(other, None, (root,)) if key in section.model_fields]
    return [".".join(path) for path in sorted(paths, key=len)]


def _sections(
    model: type[BaseModel], value: Any, path: tuple[str, ...]
) -> Iterator[tuple[tuple[str, ...], type[BaseModel]]]:
    """``model`` and all sections below it with their paths. ``value`` tells which kinds of methods are chosen."""
    yield path, model
    for name, field in model.model_fields.items():
        inner = _child(value, name)
        if get_origin(field.annotation) is not dict and (section := _section_of(field.annotation, inner)):
            yield from _sections(section, inner, (*path, name))


def _model_at(model: type[BaseModel], value: Any, path: list[str]) -> type[BaseModel]:
    """The model that a path of keys leads to in ``value``; list positions and the like are skipped."""
    for step in path:
        value = _child(value, step)
        if field := model.model_fields.get(step):
            model = _section_of(field.annotation, value) or model
    return model


def _child(value: Any, key: str) -> Any:
    return value.get(key) if isinstance(value, Mapping) else getattr(value, key, None)


def _section_of(annotation: Any, value: Any) -> type[BaseModel] | None:
    """The model of an option with this type and value; None if the option is no section."""
    for kind in (annotation, *type_arguments(annotation)):
        if isinstance(kind, type) and issubclass(kind, BaseModel):
            name = _child(value, "kind")
            return (method_named(kind, name) if issubclass(kind, Method) and isinstance(name, str) else None) or kind
    return None
