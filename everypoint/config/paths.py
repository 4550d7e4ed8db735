"""Environment variables in the paths of a configuration, such as ``$SCRATCH/store``."""

import os
import re
from typing import Annotated

from pydantic import AfterValidator, Field

VARIABLE = re.compile(r"\$(?:[A-Za-z_]\w*|\{\w+\})", re.ASCII)


def with_variables(path: str) -> str:
    """Replace the variables in a path by their values. A path that exists as it is written stays the same.

    Raises ValueError for a variable that is unset or empty, since the path would lead to an unintended folder.
    """
    if not VARIABLE.search(path) or os.path.lexists(os.path.expanduser(path)):
        return path
    return VARIABLE.sub(_value_of, path)


def _value_of(variable: re.Match[str]) -> str:
    if value := os.environ.get(variable[0].strip("${}")):
        return value
    raise ValueError(f"its environment variable {variable[0]} is not set")


UserPath = Annotated[str, Field(min_length=1), AfterValidator(with_variables)]
"""The type of an option that is a path, and may contain environment variables."""
