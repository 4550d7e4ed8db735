"""Writes python.md, the page of the Python interface, from its docstrings: ``python docs/python_page.py``."""

import annotationlib
import inspect
import re
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import everypoint
from everypoint.base.artifacts import atomic

PAGE = Path(__file__).with_name("python.md")
FIRST = ("track", "open_clip", "segment", "fit", "load_model", "load_tracks", "load_dense", "Clip", "Model", "Tracks")
FOR_ENTRY_POINTS = {"Clip.of", "Clip.of_model", "Clip.answer", "Clip.carry", "Clip.grown"}
FOR_ENTRY_POINTS |= {"Clip.answer_in_parts", "Clip.tracker_with"}
HEAD = """# Python interface

<!-- Made from the docstrings by `python docs/python_page.py`. -->

Positions are [raster pixels](conventions.md) of the original frames. A mistake raises an
`everypoint.errors.EverypointError`. The caller's `no_grad`, `inference_mode` and `autocast` change no result.
The [tour](tour.ipynb) shows the main calls at work."""


def page() -> str:
    """The text of the page."""
    names = [*FIRST, *(name for name in everypoint.__all__ if name not in FIRST)]
    contents = ", ".join(f"[`{name}`](#{name.lower()})" for name in names)
    return "\n\n".join([HEAD, contents, *(part for name in names for part in _section(name))]) + "\n"


def _section(name: str) -> Iterator[str]:
    thing = getattr(everypoint, name)
    yield f"## {name}"
    yield from _described(f"everypoint.{name}", thing)
    for member, value in _members(thing).items() if inspect.isclass(thing) else ():
        if f"{name}.{member}" not in FOR_ENTRY_POINTS:
            yield f"### {name}.{member}"
            yield from _described(f"{name.lower()}.{member}", value)


def _members(kind: type) -> dict[str, Any]:
    """The documented methods and properties of a class and of its bases in everypoint, in the order of the source."""
    ours = [base for base in kind.__mro__ if base.__module__.startswith("everypoint")]
    members = {name: getattr(kind, name, None) for base in ours for name in vars(base) if not name.startswith("_")}
    return {name: of for name, of in members.items() if (inspect.isfunction(of) or type(of) is property) and of.__doc__}


def _described(call: str, thing: Any) -> Iterator[str]:
    if inspect.isfunction(thing):
        given = inspect.signature(thing, annotation_format=annotationlib.Format.STRING).parameters.values()
        plain = inspect.Signature([one.replace(annotation=one.empty) for one in given if one.name != "self"])
        yield f"```text\n{textwrap.fill(f'{call}{plain}', 100, subsequent_indent='    ')}\n```"
    yield from map(_markdown, inspect.cleandoc(thing.__doc__).split("\n\n"))


def _markdown(paragraph: str) -> str:
    """A paragraph of a docstring in Google's style."""
    if paragraph.startswith(">>>"):
        return f"```pycon\n{paragraph}\n```"
    text = re.sub(r":\w+:`", "`", paragraph).replace("``", "`")
    text = re.sub(r"docs/([\w-]+\.md)", r"[\1](\1)", text)
    title, _, items = text.partition(":\n")
    if title not in ("Args", "Attributes", "Raises"):
        return text
    return re.sub(r"(?m)^    (\w+):", r"* `\1`:", re.sub(r"\n {8,}", " ", items))


if __name__ == "__main__":
    atomic.write_text(PAGE, page())
