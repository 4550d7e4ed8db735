"""What counts as a change of Python code, for the digests of trainings."""

import ast
from pathlib import Path


def statements_of(path: Path) -> str:
    """The code of a file without its comments, docstrings and layout."""
    tree = ast.parse(path.read_bytes())
    for node in ast.walk(tree):
        if isinstance(node, (ast.Module, ast.ClassDef, ast.FunctionDef)) and ast.get_docstring(node):
            del node.body[0]
    return ast.unparse(tree)
