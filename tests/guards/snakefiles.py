"""Rules and their directives, read from the text of a Snakefile, which is not Python."""

import re
from collections.abc import Iterator

RULE = re.compile(r"^(?:rule|checkpoint|use rule \w+ as)\s+(\w+)(?: with)?\s*:")


def rules(text: str) -> Iterator[tuple[int, str, str]]:
    """Line, name and body of every rule. A rule ends at the next line without indentation."""
    lines = text.splitlines()
    for start, line in enumerate(lines):
        if match := RULE.match(line):
            end = start + 1
            while end < len(lines) and (not lines[end].strip() or lines[end][0] in " \t#"):
                end += 1
            yield start + 1, match[1], "\n".join(lines[start + 1 : end])


def directive(body: str, name: str) -> str | None:
    """The text of a rule's directive (``log:``, ``input:``), or None."""
    match = re.search(
        rf"^(?P<indent>[ \t]+){name}:(?P<rest>.*(?:\n(?:(?P=indent)[ \t]+.*|[ \t]*))*)", body, re.MULTILINE
    )
    return match["rest"] if match else None
