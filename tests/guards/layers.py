"""The layers of the library: a package imports only from packages in lower layers, and no files form a circle."""

from __future__ import annotations

import ast
import functools
import graphlib
from collections.abc import Iterator, Mapping
from pathlib import PurePosixPath

from everypoint.legacy import new_name
from tests.guards import Finding

LAYERS = (  # from the lowest to the highest; packages in the same layer do not import each other
    ("errors", "host", "legacy"),
    ("numerics", "plugins"),
    ("geometry", "track_arrays"),
    ("config",),
    ("artifacts",),
    ("networks", "scenes", "video"),
    ("assets",),
    ("features", "flow", "points"),
    ("alignment", "marks", "track_inputs"),
    ("chaining",),
    ("confidence",),
    ("redetection", "selection"),
    ("windows",),
    ("evaluate", "measure"),
    ("reconstruction",),
    ("exports", "report"),
    ("jobs",),
    ("segmentation", "trained"),
    ("motion",),
    ("tracking",),  # above the models and trained trackers, which it opens by the names of their modules
    ("propagate",),
    ("live", "results"),
    ("clip", "dataset"),
    ("stages",),
    ("plan",),
    ("api", "shards"),
    ("fitted",),
    ("commands", "napari_plugin", "viewer"),
    ("__main__",),
)
# The packages from which everypoint/__init__.py offers names.
OFFERED = ("api", "artifacts", "dataset", "fitted", "legacy", "plan", "propagate", "segmentation", "video")
LAYER_OF = {package: number for number, packages in enumerate(LAYERS, 1) for package in packages}


def package_of(path: str) -> str:
    """The package or module of a file: ``everypoint/tracking/chain.py`` -> ``tracking``; '' for the library."""
    part = PurePosixPath(path).parts[1].removesuffix(".py")
    return "" if part == "__init__" else part


def upward_imports(path: str, tree: ast.Module) -> Iterator[Finding]:
    """Imports from the same or a higher layer, including those inside functions and those for types only.

    ``everypoint/__init__.py`` alone may name the interface that it offers.
    """
    package = package_of(path)
    layer = LAYER_OF.get(package, 0)
    for node in _imports(tree):
        for target in sorted({name.split(".")[1] for name in _imported(node)}):
            if target not in LAYER_OF:
                yield Finding(node.lineno, f"{target} is in no layer; add it to LAYERS in tests/guards/layers.py")
            elif target != package and LAYER_OF[target] >= layer and (package or target not in OFFERED):
                yield Finding(node.lineno, f"{package or 'everypoint'} imports {target}, which is not in a lower layer")
        if any(map(new_name, _imported(node))):
            yield Finding(node.lineno, "a former import path, which may lead to any layer; see everypoint/moved.json")
        if isinstance(node, ast.ImportFrom) and node.level:
            yield Finding(node.lineno, "relative import")


def circle(trees: Mapping[str, ast.Module]) -> list[str]:
    """Modules of which each imports the next, and the last is the first again; empty if there are none.

    ``trees`` are by path. All imports count here too, except those with which ``everypoint/__init__.py`` offers the
    interface: it carries them out on first use.
    """
    modules = {path.removesuffix(".py").removesuffix("/__init__").replace("/", "."): trees[path] for path in trees}
    imports = {
        module: sorted(
            name if name in modules else name.rpartition(".")[0] for node in _imports(tree) for name in _imported(node)
        )
        for module, tree in modules.items()
        if module != "everypoint"
    }
    try:
        graphlib.TopologicalSorter(imports).prepare()
    except graphlib.CycleError as error:
        return error.args[1][::-1]
    return []


@functools.cache
def _imports(tree: ast.Module) -> list[ast.Import | ast.ImportFrom]:
    return [node for node in ast.walk(tree) if isinstance(node, (ast.Import, ast.ImportFrom))]


def _imported(node: ast.AST) -> list[str]:
    """The full names of the modules, or of the names in them, that a statement imports from everypoint."""
    if isinstance(node, ast.Import):
        names = [alias.name for alias in node.names]
    elif isinstance(node, ast.ImportFrom) and not node.level:
        names = [f"{node.module}.{alias.name}" for alias in node.names]
    else:
        names = []
    return [name for name in names if name.startswith("everypoint.") and name != "everypoint.__version__"]
