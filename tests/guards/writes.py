"""Writes that bypass ``everypoint.base.artifacts``, so that a killed process could leave half a file.

Writing is allowed inside ``with atomic_path(...)``, and in a function that is passed to ``write_with`` or to a folder
writer's ``add``.
"""

import ast
import re
from collections.abc import Iterator

from tests.guards import Finding
from tests.guards.names import dotted, imported_names, keyword

WRITERS = {
    *(f"numpy.{name}" for name in ("save", "savez", "savez_compressed", "savetxt")),
    *(f"imageio{version}.{name}" for version in ("", ".v2", ".v3") for name in ("imwrite", "mimsave", "mimwrite")),
    *(f"shutil.{name}" for name in ("copy", "copy2", "copyfile", "copyfileobj", "copytree", "move")),
    *("torch.save", "cv2.imwrite", "cv2.VideoWriter", "imageio_ffmpeg.write_frames", "json.dump", "pickle.dump"),
    *("os.rename", "os.replace", "os.link", "os.symlink"),
}
WRITING_METHODS = {"write_text", "write_bytes", "tofile", "savefig", "imwrite", "get_writer", "to_csv", "touch"}
OPENERS = {"open", "io.open", "codecs.open", "gzip.open", "bz2.open", "lzma.open", "os.fdopen"}
WITH_MODE = {"numpy.memmap": 2, "numpy.lib.format.open_memmap": 1, "zipfile.ZipFile": 1, "tarfile.open": 1}
TAKERS = {"write_with", "add"}  # functions that call the function passed to them with a file or path to write to
OURS = "everypoint.base.artifacts."


def direct_writes(tree: ast.Module) -> Iterator[Finding]:
    """Every call that writes a file under its final name."""
    imports = imported_names(tree)
    passed = {
        argument.id
        for node in ast.walk(tree)
        if isinstance(node, ast.Call) and _last(node.func) in TAKERS
        for argument in node.args
        if isinstance(argument, ast.Name)
    }
    atomic = {id(inner) for node in ast.walk(tree) if _is_atomic(node, passed) for inner in ast.walk(node)}
    for node in ast.walk(tree):
        if isinstance(node, ast.Call) and id(node) not in atomic and (what := writes(node, imports)):
            yield Finding(node.lineno, f"{what} writes to a final name")


def _is_atomic(node: ast.AST, passed: set[str]) -> bool:
    """Whether all code inside a node writes to temporary files."""
    if isinstance(node, ast.With):
        calls = [item.context_expr for item in node.items if isinstance(item.context_expr, ast.Call)]
        return any(_last(call.func) == "atomic_path" for call in calls)
    if isinstance(node, ast.Call):
        return _last(node.func) in TAKERS
    return isinstance(node, ast.FunctionDef) and node.name in passed


def _last(function: ast.expr) -> str:
    if isinstance(function, ast.Attribute):
        return function.attr
    return function.id if isinstance(function, ast.Name) else ""


def writes(call: ast.Call, imports: dict[str, str]) -> str:
    """The name of the called function if the call writes a file, otherwise an empty text."""
    name = dotted(call.func, imports)
    if name.startswith(OURS):
        return ""
    if name in WRITERS or (name.startswith("?.") and _last(call.func) in WRITING_METHODS):
        return name
    if name in OPENERS:
        position = 1
    elif name in WITH_MODE:
        position = WITH_MODE[name]
    elif name.startswith("?.") and name.endswith(".open") and _looks_like_a_mode(call):
        position = 0
    else:
        return ""
    mode = call.args[position] if len(call.args) > position else keyword(call, "mode")
    if mode is None:
        return ""
    if isinstance(mode, ast.Constant) and isinstance(mode.value, str):
        return name if set(mode.value) & set("wax+") else ""
    return f"{name} with a mode that is not a constant"


def _looks_like_a_mode(call: ast.Call) -> bool:
    """Whether the first argument of some object's ``open`` is a file mode, as for ``Path.open``."""
    mode = call.args[0] if call.args else keyword(call, "mode")
    return (
        isinstance(mode, ast.Constant) and isinstance(mode.value, str) and bool(re.fullmatch("[rwaxbt+]+", mode.value))
    )
