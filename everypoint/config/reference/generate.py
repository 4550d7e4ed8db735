"""The default configuration, its JSON schema and the reference page, all made from the option models."""

from __future__ import annotations

import difflib
import json
import re
import textwrap
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

import yaml
from pydantic import BaseModel

from everypoint.config.base import Method, methods_of
from everypoint.config.depth import DepthMethod
from everypoint.config.features import FeatureMethod
from everypoint.config.flow import FlowMethod
from everypoint.config.models import ModelMethod, Planes
from everypoint.config.pips_training import PipsTrainingConfig
from everypoint.config.presets import built_in_names, load_preset
from everypoint.config.reference.common_options import is_common, section_of
from everypoint.config.trackers import TRACKERS, Preset
from everypoint.config.user import Config

CURE = "python -m everypoint config write"
SCHEMA = "docs/config.schema.json"
WIDTH = 100
WORD = re.compile(r'(?<!\\)"(?!(?:null|true|false|yes|no|on|off)")([A-Za-z][\w-]*)"')  # means the same without quotes
STAGES = {"Optical flow": FlowMethod, "Features": FeatureMethod, "Depth": DepthMethod, "Motion models": ModelMethod}
KINDS = {"string": "text", "boolean": "true or false", "object": "mapping"}

type Row = tuple[str, str, str, str]


def default_yaml() -> str:
    """``workflow_config.yaml``: every key with its description as a comment and its default."""
    head = (
        f"# yaml-language-server: $schema={SCHEMA}\n"
        "# The configuration of a run. Every key is optional, and these are the defaults. A misspelt key stops the\n"
        "# run with a suggestion. Change options of presets under overrides; docs/config.md lists all of them.\n"
        f"# Made from the option models by `{CURE}`.\n"
    )
    return head + "\n" + "\n".join(_yaml_lines(Config(), indent=0)) + "\n"


def training_yaml() -> str:
    """``pips_training/config.yaml``; finetune has the keys of train, which are explained once."""
    head = (
        "# Training of PIPs++: `snakemake -s pips_training/Snakefile TARGET`. Every key is optional; the values\n"
        f"# below are the defaults. Made from the option models by `{CURE}`.\n"
    )
    lines, explained = [head], set()
    for line in _yaml_lines(PipsTrainingConfig(), indent=0):
        if line not in explained or not line.lstrip().startswith("#"):
            lines.append(line)
        explained.add(line)
    return "\n".join(lines) + "\n"


def _yaml_lines(values: BaseModel, indent: int) -> Iterator[str]:
    pad, after_section = " " * indent, False
    for key, field in type(values).model_fields.items():
        value = getattr(values, key)
        section = isinstance(value, BaseModel)
        if indent == 0 and (section or after_section):
            yield ""
        after_section = section
        for line in textwrap.wrap(field.description or "", WIDTH - indent):
            yield f"{pad}# {line}"
        if section:
            yield f"{pad}{key}:"
            yield from _yaml_lines(value, indent + 2)
        else:
            yield f"{pad}{key}: {_scalar(value)}"


def _scalar(value: Any) -> str:
    """A value in YAML's one-line form, which is JSON, with fewer quotes."""
    return WORD.sub(r"\1", json.dumps(value))


def dump_yaml(keys: Mapping[str, Any]) -> str:
    """Keys of a configuration as YAML that reads back as the same values."""
    return yaml.safe_dump(dict(keys), sort_keys=False, allow_unicode=True)


def schema_json() -> str:
    """JSON schema of the user's file, for editors. ``overrides`` accepts the keys of every tracker."""
    schema = Config.model_json_schema()
    definitions = schema.setdefault("$defs", {})
    for tracker in TRACKERS.values():
        preset = tracker.model_json_schema()
        definitions |= preset.pop("$defs", {}) | {tracker.__name__: preset}
    every = {"anyOf": [{"$ref": f"#/$defs/{tracker.__name__}"} for tracker in TRACKERS.values()]}
    schema["properties"]["overrides"]["additionalProperties"] = every
    whole = {"$schema": "https://json-schema.org/draft/2020-12/schema", **schema}
    return json.dumps(whole, indent=1, sort_keys=True) + "\n"


# ------------------------------------------------------------------------------------------- reference


def reference_markdown() -> str:
    """``docs/config.md``: every key of the file and of presets with type, default and meaning, and every preset."""
    parts = [
        "# Configuration\n\n"
        f"`{CURE}` generates this page, so do not edit it.\n\n"
        "A run reads one file: the one given with `--configfile`, else `workflow_config.yaml` of the working "
        "directory, else that of the checkout. Paths are relative to the working directory (`--directory`). "
        "`--config seed=3` changes single keys.\n",
        "## The user's file\n\n" + _formatted(_rows(Config)),
        "### Video by video\n\n"
        "```yaml\nper_video:\n  clip:            # the video's name in the results\n"
        "    frames: {start: 10, max_frames: 32}\n    queries: {grid: 16}\n```\n\n"
        "With `on_cut: split` a shot has a name of its own, `clip-shot02`, and may have `max_side`, `resize` and "
        "queries of its own.\n",
        "A configuration may have 50 levels, and a million values with its aliases written out.\n",
        "## Presets\n\nA preset is a [named method](methods.md) with its options. `methods` lists those of a run. "
        "`overrides` "
        "changes their keys, for one preset or, under `all`, for every preset that has them:\n\n"
        "```yaml\nmethods: [chain, quick]\noverrides:\n  all:\n    flow: {kind: raft}\n"
        "  chain:\n    cycle_threshold: 2\n```\n\n"
        "A preset has the defaults of its tracker, except for these:\n",
        "".join(map(_preset_line, built_in_names())),
        "## Trackers\n\nThe key `tracker` of a preset decides which other keys it has, besides a `description` for the "
        "report. Each table begins with the options that presets and guides use. Those marked *advanced* serve "
        "experiments on the method itself.\n",
        *(
            f"### `tracker: {name}`\n\n{tracker.__doc__}\n\n{_ranked_table(tracker, elsewhere=_rows(Preset))}"
            for name, tracker in TRACKERS.items()
        ),
        "## Sections of presets\n",
        *_preset_sections(),
        *(text for title, base in STAGES.items() for text in _methods(title, base)),
        "## Training of PIPs++\n\n`snakemake -s pips_training/Snakefile` reads its own file: the one given with "
        "`--configfile`, else `pips_training/config.yaml`. [Methods](methods.md#pips2-and-the-training-of-pips) "
        "explains the targets.\n\n" + _training_table(),
    ]
    return "\n".join(parts)


def _preset_sections() -> Iterator[str]:
    """The table of each section of the trackers. Trackers that give it other defaults get a table of their own."""
    users: dict[tuple[str, str], list[str]] = {}
    for name, tracker in TRACKERS.items():
        for key, field in tracker.model_fields.items():
            if section := section_of(field):
                text = f"{section.__doc__}\n\n{_ranked_table(section, field.default)}"
                users.setdefault((key, text), []).append(f"`{name}`")
    for (key, text), names in sorted(users.items()):
        is_only = sum(other == key for other, _ in users) == 1
        yield f"### `{key}`{'' if is_only else ' of ' + ', '.join(names)}\n\n{text}"


def _methods(title: str, base: type[Method]) -> Iterator[str]:
    """The methods of one stage, each with its keys. A section that several have is listed for the first."""
    yield f"## {title}\n"
    first: dict[BaseModel, str] = {}
    for kind, method in methods_of(base).items():
        if method is Planes:  # only stored models have this kind
            continue
        sections = {key: field.default for key, field in method.model_fields.items() if section_of(field)}
        shared = [key for key, section in sections.items() if first.setdefault(section, kind) != kind]
        notes = "".join(f" `{key}` has the keys of `kind: {first[sections[key]]}`." for key in shared)
        listed = [row for key in shared for row in _rows(type(sections[key]), f"{key}.", sections[key])]
        yield f"### `kind: {kind}`\n\n{method.__doc__}{notes}\n\n{_ranked_table(method, elsewhere=listed)}"


def _differences(options: BaseModel, base: BaseModel, prefix: str = "") -> Iterator[tuple[str, Any]]:
    """The values that differ from ``base``. A new section or method is compared with the defaults of its own table."""
    plain = options.model_dump(mode="json")
    for key in type(options).model_fields:
        value, old = getattr(options, key), getattr(base, key)
        if not isinstance(value, BaseModel):
            if value != old:
                yield f"{prefix}{key}", plain[key]
            continue
        if isinstance(value, Method) and type(value) is not type(old):
            yield f"{prefix}{key}.kind", value.kind
        elif old is None:
            yield f"{prefix}{key}", {}
        defaults = type(value).model_construct() if isinstance(value, Method) or old is None else old
        yield from _differences(value, defaults, f"{prefix}{key}.")


def _preset_line(name: str) -> str:
    preset = load_preset(name)
    changed = {"tracker": preset.tracker} | dict(_differences(preset, type(preset)()))
    values = ", ".join(f"`{key}: {_scalar(value)}`" for key, value in changed.items() if key != "description")
    return f"* **`{name}`**: {values}\n"


def _ranked_table(model: type[BaseModel], defaults: BaseModel | None = None, elsewhere: Iterable[Row] = ()) -> str:
    """The table of some options of presets: first the common ones, and then the others, marked as advanced."""
    omitted = set(elsewhere)
    rows = [row for row in _rows(model, "", defaults) if row not in omitted]
    common = [row for row in rows if is_common(model, row[0])]
    advanced = [(*row[:3], f"*Advanced.* {row[3]}") for row in rows if row not in common]
    return _formatted([*common, *advanced])


def _training_table() -> str:
    rows = list(_rows(PipsTrainingConfig))
    repeated = {(key.replace("train.", "finetune."), *rest) for key, *rest in rows if key.startswith("train.")}
    same = ", ".join(f"`{row[0].removeprefix('finetune.')}`" for row in rows if row in repeated)
    return f"{_formatted(row for row in rows if row not in repeated)}\n`finetune` also has {same}, as in `train`.\n"


def _formatted(options: Iterable[tuple[str, ...]]) -> str:
    rows = ["| key | value | default | meaning |", "|---|---|---|---|"]
    for path, allowed, default, meaning in options:
        rows.append(f"| `{path}` | {_cell(allowed)} | {_cell(default)} | {_cell(meaning)} |")
    return "\n".join(rows) + "\n"


def _cell(text: str) -> str:
    return text.replace("|", "\\|").replace("\n", " ")


def _rows(model: type[BaseModel], prefix: str = "", values: BaseModel | None = None) -> Iterator[Row]:
    """Key, type, default and meaning of every option; ``values`` replaces the model's own defaults."""
    schema = model.model_json_schema()
    for key, field in model.model_fields.items():
        default = getattr(values, key) if values else field.default
        meaning, section = field.description or "", section_of(field)
        if section is not None:
            meaning = meaning or section.__doc__.split("\n")[0]
            whole = not issubclass(model, Preset) or bool(prefix)  # sections of presets have tables of their own
            shown = "`null`" if default is None else ""
            yield f"{prefix}{key}", "section" if whole else "section, see below", shown, meaning
            if whole:
                yield from _rows(section, f"{prefix}{key}.", default)
        elif isinstance(default, Method) or "oneOf" in json.dumps(schema["properties"][key]):
            yield f"{prefix}{key}", "method, see below", f"`{default.kind}`" if default else "`null`", meaning
        elif key not in ("kind", "tracker"):
            shown = "-" if field.is_required() and not values else f"`{_scalar(default)}`"
            yield f"{prefix}{key}", _allowed(schema["properties"][key]), shown, meaning


def _allowed(schema: Mapping[str, Any]) -> str:
    """What a key may hold, in words, from its JSON schema."""
    if "anyOf" in schema:
        return " or ".join(_allowed(option) for option in schema["anyOf"])
    if "enum" in schema:
        return ", ".join(f"`{value}`" for value in schema["enum"])
    if "const" in schema:
        return f"`{schema['const']}`"
    kind = schema.get("type", "a mapping")
    if kind == "array":
        if "prefixItems" in schema:
            return "[" + ", ".join(_allowed(item) for item in schema["prefixItems"]) + "]"
        return f"list of {_allowed(schema.get('items', {}))}"
    return KINDS.get(kind, kind) + _bounds(schema)


def _bounds(schema: Mapping[str, Any]) -> str:
    signs = (("minimum", "≥"), ("exclusiveMinimum", ">"), ("maximum", "≤"), ("exclusiveMaximum", "<"))
    found = [
        f"{sign} {schema[key]:{'d' if isinstance(schema[key], int) else 'g'}}" for key, sign in signs if key in schema
    ]
    return f" {', '.join(found)}" if found else ""


# ------------------------------------------------------------------------------------------------ files

FILES: dict[str, Callable[[], str]] = {
    "workflow_config.yaml": default_yaml,
    "pips_training/config.yaml": training_yaml,
    SCHEMA: schema_json,
    "docs/config.md": reference_markdown,
}


def stale(root: Path, *names: str) -> dict[str, str]:
    """The generated files, or those of these names, that do not say what the models say: name -> what they should."""
    made = {name: FILES[name]() for name in names or FILES}
    return {name: text for name, text in made.items() if _read(root / name) != text}


def drift(root: Path) -> str:
    """A unified diff of the files that do not say what the models say; empty when all do."""
    parts = []
    for name, text in stale(root).items():
        old, new = _read(root / name).splitlines(keepends=True), text.splitlines(keepends=True)
        parts += difflib.unified_diff(old, new, name, f"{name} (from the option models)")
    return "".join(parts)


def _read(path: Path) -> str:
    return path.read_text(encoding="utf-8") if path.exists() else ""
