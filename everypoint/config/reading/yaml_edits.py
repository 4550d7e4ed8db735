"""Change the values in a YAML text, and leave its comments and its layout. PyYAML's nodes tell where each value is."""

import math
from collections.abc import Iterator
from typing import Any

import yaml

Edit = tuple[int, int, str]  # the characters from the first index to the second, and what replaces them


def edited_yaml(text: str, old: dict[str, Any], new: dict[str, Any]) -> str:
    """A text that has the options ``old``, changed to have ``new``.

    YAML's aliases can make the result wrong, so the caller must parse it and compare it with ``new``.
    """
    root = yaml.compose(text, yaml.SafeLoader)
    entries = root.value if isinstance(root, yaml.MappingNode) else []
    edits: list[Edit] = []
    for key, value in entries:
        if key.value in new:
            edits += _entry_edits(key, value, old.get(key.value), new[key.value])
        else:
            end = _end_of(value)
            edits.append((key.start_mark.index, end + len(text[end:]) - len(text[end:].lstrip("\r\n")), ""))
    for start, end, replacement in sorted(edits, reverse=True):
        text = text[:start] + replacement + text[end:]
    added = {name: value for name, value in new.items() if name not in {key.value for key, _ in entries}}
    line_end = "\r\n" if "\r\n" in text else "\n"
    text += line_end if added and text and not text.endswith("\n") else ""
    return text + "".join(f"{name}: {_inline(value)}{line_end}" for name, value in added.items())


def _entry_edits(key: yaml.Node, value: yaml.Node, old: Any, new: Any) -> Iterator[Edit]:
    """The edits of one entry of a mapping. If its value has another shape now, all that follows the key is replaced."""
    if _has_shape(value, old, new):
        yield from _edits(value, old, new)
    elif old != new:
        yield key.end_mark.index, _end_of(value), f": {_inline(new)}"


def _edits(node: yaml.Node, old: Any, new: Any) -> Iterator[Edit]:
    if old == new:
        return
    if isinstance(node, yaml.ScalarNode) or not _has_shape(node, old, new):
        yield node.start_mark.index, _end_of(node), _inline(new)
    elif isinstance(node, yaml.MappingNode):
        for key, value in node.value:
            yield from _entry_edits(key, value, old[key.value], new[key.value])
    else:
        for item, before, after in zip(node.value, old, new, strict=True):
            yield from _edits(item, before, after)


def _has_shape(node: yaml.Node, *values: Any) -> bool:
    """Whether a node is a collection with the keys or the length of all these values."""
    if isinstance(node, yaml.MappingNode):
        return all(isinstance(value, dict) and value.keys() == {key.value for key, _ in node.value} for value in values)
    is_sequence = isinstance(node, yaml.SequenceNode)
    return is_sequence and all(isinstance(value, list) and len(value) == len(node.value) for value in values)


def _end_of(node: yaml.Node) -> int:
    """The index after a node's last character. A block's own end lies behind the comments that follow it."""
    if isinstance(node, yaml.CollectionNode) and not node.flow_style:
        return _end_of(node.value[-1][1] if isinstance(node, yaml.MappingNode) else node.value[-1])
    return int(node.end_mark.index)


def _inline(value: Any) -> str:
    """A value on one line."""
    in_a_list = yaml.safe_dump([value], default_flow_style=True, sort_keys=False, allow_unicode=True, width=math.inf)
    return in_a_list.strip()[1:-1]
