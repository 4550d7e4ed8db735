"""Deletions that bypass ``everypoint.base.artifacts.runs.removal``, and so may destroy a user's file.

``rmdir`` is allowed, since it removes only empty folders. ``writes`` finds the renames that replace a file.
"""

import ast
from collections.abc import Iterator

from tests.guards import Finding
from tests.guards.names import dotted, imported_names

FUNCTIONS = {"os.remove", "os.unlink", "shutil.rmtree"}


def deletions(tree: ast.Module) -> Iterator[Finding]:
    """Every mention of a function that deletes files, also where it is only passed on."""
    imports = imported_names(tree)
    for node in (node for node in ast.walk(tree) if isinstance(node, ast.Attribute | ast.Name)):
        if dotted(node, imports) in FUNCTIONS or getattr(node, "attr", "") == "unlink":
            yield Finding(node.lineno, "only removal.remove may delete among the results")
