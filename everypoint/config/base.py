"""What all options have in common, and how an option chooses one of several methods.

Everything that the project needs to know about a method stands in its option class: its keys, its weights, its cost,
and where its code is. Jobs, resources, re-runs, the report's list of licences and the reference page follow from it.
"""

from __future__ import annotations

import functools
import importlib
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from importlib.metadata import entry_points
from typing import Annotated, Any, ClassVar, TypeVar, get_args

from pydantic import (
    AfterValidator,
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    GetJsonSchemaHandler,
    SerializeAsAny,
    ValidationInfo,
    field_validator,
)
from pydantic.fields import FieldInfo

from everypoint.config.cost import Cost, Size

Value = TypeVar("Value")
NAMING = ("kind", "tracker")  # the options that choose a class
Runtime = Annotated[Value, "runtime"]
"""The type of an option that never affects a result, so that changing it re-runs nothing: ``Runtime[int]``."""
Weights = Annotated[str, "weights"]
"""The type of an option that names an asset or a file with weights. The report lists them with their licence."""


def _each_once(items: tuple[Any, ...]) -> tuple[Any, ...]:
    if double := sorted({str(item) for item in items if items.count(item) > 1}):
        raise ValueError(f"{', '.join(double)} is listed twice")
    return items


Distinct = Annotated[tuple[Value, ...], Field(min_length=1), AfterValidator(_each_once)]
"""The type of a list of at least one item, none of them twice: ``Distinct[str]``."""

TIME = re.compile(
    r"(?:(?:([0-9]{1,3}):)?([0-9]{1,4}):)?([0-9]{1,9}(?:[.,][0-9]*)?(?:[eE][-+]?0?[0-9])?|[.,][0-9]+) ?s?"
)


def seconds_in(text: str) -> float:
    """The value of ``75.5``, ``1:15.5`` or ``00:01:15,500``."""
    parts = text.removesuffix("s").replace(",", ".").split(":")
    return sum(float(part) * 60**power for power, part in enumerate(reversed(parts)))


def _as_seconds(value: Any) -> Any:
    """The seconds of an option that is written as text; any other value stays as it is."""
    if not isinstance(value, str):
        return value
    if not TIME.fullmatch(value.strip()):
        raise ValueError("it should be seconds, or a time such as 1:30 or 00:01:15.5")
    return seconds_in(value.strip())


Seconds = Annotated[float, Field(ge=0, le=1e9), BeforeValidator(_as_seconds, json_schema_input_type=float | str)]
"""The type of an option that is a time: a number, or text such as ``1:30``."""


class Options(BaseModel):
    """Base of all options. Unknown keys are errors, and values never change after validation."""

    model_config = ConfigDict(extra="forbid", frozen=True, defer_build=True)

    @field_validator("*", mode="before")
    @classmethod
    def _read_exponents(cls, value: Any, info: ValidationInfo) -> Any:
        """YAML reads ``2e3`` as text. For an option that takes numbers and no text, it is the number."""
        if not isinstance(value, (str, list)) or (numbers := as_numbers(value)) == value:
            return value
        annotation = cls.model_fields[info.field_name].annotation
        types = (annotation, *type_arguments(annotation))
        return numbers if int in types and str not in types else value

    def depends(self) -> dict[str, Any]:
        """All values that a result depends on, as JSON-like values: everything but ``Runtime`` options."""
        plain = self.model_dump(mode="json")
        return {
            name: value.depends() if isinstance(value, Options) else plain[name]
            for name, field, value in self._items()
            if not _marked(field, "runtime")
        }

    def settings(self, *, with_defaults: bool = False) -> dict[str, Any]:
        """The values of :meth:`depends` that differ from the defaults of their classes, by paths such as ``flow.gaps``.

        A section that is absent by default has the value ``{}``, and a method always names its ``kind``.
        """
        plain, found = self.model_dump(mode="json"), {}
        for name, field, value in self._items():
            if isinstance(value, Options):
                found |= {} if isinstance(field.default, Options) or field.default_factory else {name: {}}
                found |= {f"{name}.{path}": of for path, of in value.settings(with_defaults=with_defaults).items()}
            elif not _marked(field, "runtime") and (with_defaults or value != field.default or name in NAMING):
                found[name] = plain[name]
        return found

    def runtime(self) -> dict[str, Any]:
        """The ``Runtime`` options alone; merged with :meth:`depends` they give all values again."""
        plain, found = self.model_dump(mode="json"), {}
        for name, field, value in self._items():
            if _marked(field, "runtime"):
                found[name] = plain[name]
            elif isinstance(value, Options) and (inner := value.runtime()):
                found[name] = inner
        return found

    def weights_used(self) -> Iterator[tuple[str, str]]:
        """Every asset or weight file that these options name, each with the section that names it (``flow``).

        An option that may be null has a property ``NAME_or_default`` beside it.
        """
        for name, field, value in self._items():
            if isinstance(value, Options):
                yield from ((f"{name}.{section}".rstrip("."), weights) for section, weights in value.weights_used())
            elif _marked(field, "weights"):
                yield "", getattr(self, f"{name}_or_default", value)

    def check_weights(self) -> None:
        """Raise :class:`ConfigError` if a method in these options has no default weights, and none are named."""
        for _, _, value in self._items():
            if isinstance(value, Options):
                value.check_weights()

    def _items(self) -> Iterator[tuple[str, FieldInfo, Any]]:
        for name, field in type(self).model_fields.items():
            yield name, field, getattr(self, name)


def as_numbers(value: Any) -> Any:
    """``value``, or its items, with numbers in place of text such as ``2e3`` and ``1.5E4``."""
    if isinstance(value, list):
        return [as_numbers(item) for item in value]
    if isinstance(value, str) and re.fullmatch(r"[-+]?[0-9]+(\.[0-9]*)?[eE][-+]?[0-9]+", value):
        return int(float(value)) if float(value).is_integer() else float(value)
    return value


def type_arguments(annotation: Any) -> list[Any]:
    """All type arguments of an annotation, nested ones too."""
    found = []
    for argument in get_args(annotation):
        found += [argument, *type_arguments(argument)]
    return found


def _marked(field: FieldInfo, mark: str) -> bool:
    """Whether an option's type has this mark, also as part of a union with None."""
    inner = [mark in getattr(part, "__metadata__", ()) for part in get_args(field.annotation)]
    return mark in field.metadata or any(inner)


class Method(Options):
    """One way of doing the work of a stage. ``kind`` is its name in the configuration.

    ``implementation`` is the module that binds ``BACKEND`` to the class that does the work. It is imported when a job
    needs it, so these classes need no torch and planning stays fast.
    """

    kind: str
    implementation: ClassVar[str]
    needs_device: ClassVar[bool] = True  # whether it runs on a GPU where there is one

    def open(self, device: Any = "cpu") -> Any:
        """The object that does the work with these options."""
        return importlib.import_module(self.implementation).BACKEND(self, device)

    def cost(self, size: Size) -> Cost:
        """What the work on a whole video takes."""
        raise NotImplementedError


def methods_of(base: type[Method]) -> dict[str, type[Method]]:
    """All methods derived from ``base``, by their ``kind``."""
    found: dict[str, type[Method]] = {}
    for method in base.__subclasses__():
        found |= {method.model_fields["kind"].default: method} if "kind" in method.__annotations__ else {}
        found |= methods_of(method)
    return found


def choice(base: type[Method]) -> Any:
    """The type of an option that holds any method derived from ``base``, chosen by the key ``kind``.

    Other packages add methods through an entry point of the group ``everypoint``, which names their module.
    """
    return Annotated[SerializeAsAny[base], BeforeValidator(functools.partial(method_from, base)), _AnyMethod(base)]


@dataclass(frozen=True)
class _AnyMethod:
    """Tells pydantic the JSON schema of a choice: the keys of any of its methods."""

    base: type[Method]

    def __get_pydantic_json_schema__(self, _: Any, handler: GetJsonSchemaHandler) -> dict[str, Any]:
        return {"oneOf": [handler(method.__pydantic_core_schema__) for method in methods_of(self.base).values()]}


def method_named(base: type[Method], kind: Any) -> type[Method] | None:
    """The method of this name; None where there is none, also not in other packages."""
    if kind not in methods_of(base):
        # Modules come first: an entry point that names a function is a tracker, whose import may be slow or fail.
        for plugin in sorted(entry_points(group="everypoint"), key=lambda entry: bool(entry.attr)):
            plugin.load()
            if kind in methods_of(base):
                break
    return methods_of(base).get(kind)


def method_from(base: type[Method], value: Any) -> Any:
    """The method that plain values describe, such as a job's parameters. Other values are left to pydantic."""
    if isinstance(value, base) or not isinstance(value, Mapping):
        return value
    if "kind" not in value:
        raise ValueError(f"it needs the key kind, one of {', '.join(methods_of(base))}")
    method = method_named(base, value["kind"])
    if method is None:
        raise ValueError(f"its kind {value['kind']!r} is unknown, known are {', '.join(methods_of(base))}")
    return method.model_validate(value)
