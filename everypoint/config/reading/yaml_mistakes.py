"""What is wrong with a file that is not YAML, in words for people who do not know how it is parsed."""

from __future__ import annotations

import re

import yaml

INDENTED = "it is not indented like the lines above"
_LINES = (  # what is found in a line, why that is wrong, and the cure; the first that fits counts
    (r"[ ]*\t", "it is indented with a tab", "use spaces"),
    (r"\s*```", "it belongs to the text around the configuration", "delete this line"),
    (r".*[\xa0\u2007\u202f]", "it has a no-break space, as in text copied from a web page", "type its spaces again"),
    (r"[^#]*[\x00-\x08\x0b-\x1f\x7f]", "it has an invisible character", "type the line again"),
    (r'[^#]*"[^"]*\\', "in double quotation marks a backslash has another meaning", "use 'single ones'"),
    (
        r"[^#]*(?::|-)\s+[@`%*&!|>]",
        "a value starts with a character that YAML uses itself",
        "put it in 'quotation marks'",
    ),
    (
        r"""[^#'"]*(?::|-)\s+(?:\{[^{}]*\}|\[[^][]*\])\s*[^]\s,}#]""",
        "a value starts with a bracket, so YAML takes it for a list or for keys",
        "put it in 'quotation marks'",
    ),
    (
        r"""[^#]*[{[](?:[^#]*[\s,])?[^\s'",{[]+\{\w+\}""",
        "text between brackets contains a placeholder in braces",
        "put it in 'quotation marks'",
    ),
    (r"\s*[\w.-]+\s*=", "it has = instead of a colon", "write KEY: VALUE"),
    (r"\s*[\w.-]+:[^\s:/\\]", "there is no space after the colon", "write KEY: VALUE"),
    (r"[^#'\"{]*:\s[^#'\"{]*:(\s|$)", "it has two colons", "put text that contains a colon in 'quotation marks'"),
    (r"(?:---|\.\.\.)", "a second configuration begins here", "delete this line and what does not belong to the first"),
)
_PROBLEMS = {  # the parser's words -> ours
    "did not find expected key": (INDENTED, "give all keys of a section the same number of spaces"),
    "mapping values are not allowed": (INDENTED, "give all keys of a section the same number of spaces"),
    "could not find expected ':'": ("it is not a key with a value", "write KEY: VALUE"),
    "expected ',' or ']'": ("a bracket [ is opened and not closed", "close it with ]"),
    "expected ',' or '}'": ("a bracket { is opened and not closed", "close it with }"),
    "unexpected end of stream": ("a quotation mark is opened and not closed", "close it"),
}


def explained(text: str, error: yaml.YAMLError) -> tuple[str, str, str]:
    """Where a text is not YAML (`` line 3, column 1``), why, and what to do."""
    problem = " ".join(str(getattr(error, "problem", None) or error).split())
    mark, lines = getattr(error, "problem_mark", None), re.split(r"\r\n|\r|\n", text)
    if mark is None:  # of characters, which the reader refuses before there are lines
        number = next((k for k, line in enumerate(lines) if re.search(r"[\x00-\x08\x0b-\x1f\x7f]", line)), 0)
        return f" line {number + 1}", "it has an invisible character", "type the line again"
    opened = getattr(error, "context_mark", None)
    for number in dict.fromkeys((mark.line, mark.line - 1, opened.line if opened else mark.line)):
        line = lines[number] if 0 <= number < len(lines) else ""
        for pattern, why, cure in _LINES:
            if re.match(pattern, line):
                return _place(number, mark), why, cure
    for words, (why, cure) in _PROBLEMS.items():
        if words in problem:
            return _place(opened.line if opened and "quotation" in why else mark.line, mark), why, cure
    return _place(mark.line, mark), problem, "correct that line"


def _place(line: int, mark: yaml.Mark) -> str:
    return f" line {line + 1}" + (f", column {mark.column + 1}" if line == mark.line else "")
