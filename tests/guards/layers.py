"""The layers of the library: a package imports only from packages in lower layers, and no files form a circle."""

import ast
import functools
import graphlib
from collections.abc import Iterator, Mapping

from tests.guards import Finding

# Each order goes from the lowest layer to the highest. Names in one string share a layer, and do not import each other.
ORDERS = {
    "everypoint": (
        "errors geometry",
        "plugins",
        "config",
        "base",
        "data",
        "correspondences",
        "evaluate",
        "trackers",
        "supervision",
        "motion",
        "applications",
        "results",
        "dataset",
        "pipeline",
        "api pips_training stream",
        "fitted matches",
        "interfaces",
        "__main__",
    ),
    "everypoint.config": (
        "cost extensions paths precision",
        "base",
        "depth experiment features flow models optimize published reading sections sources trained windows",
        "applications matches shards tracking",
        "cotracker_cost user",
        "trackers",
        "effects extensions.method_code extensions.used inference",
        "presets",
        "variants",
        "load",
        "pips_training",
        "reference",
    ),
    "everypoint.base": ("array_trees host track_arrays", "numerics", "artifacts", "networks"),
    "everypoint.data": ("scenes video", "assets", "points", "marks"),
    "everypoint.correspondences": ("features flow", "filter spill"),
    "everypoint.evaluate": (
        "files tapvid video_check",
        "over_time sampling survival",
        "protocol",
        "datasets joints query_check",
        "predictions",
        "cli",
    ),
    "everypoint.trackers": (
        "alignment bundled causal fusion next_label stretches track_inputs",
        "base chaining confidence exposure resized shots sweep trained",
        "revisit",
        "blocks chain corrections draft live redetection rigid selection",
        "appearance flight preview refill windows",
        "quick",
        "anchored dense growing",
        "clip",
    ),
    "everypoint.motion": (
        "layers model training.camera",
        "colours restoring training.batches",
        "cadex.losses cadex.networks omnimotion.losses omnimotion.networks",
        "cadex.method omnimotion.method on_tracks.lattice",  # so no method imports a back end
        "backends",
        "inference probes",
        "windows",
        "files fitted_map training",
        "on_tracks.camera on_tracks.sampler on_tracks.surface",
        "training.on_tracks",
        "cadex fit inference.tracker omnimotion",  # the tracker opens stored models
        "imported on_tracks planes",
    ),
    "everypoint.applications": ("inspection measure", "reconstruction", "exports report", "segmentation", "propagate"),
    "everypoint.pipeline": ("jobs", "clip", "stages", "plan", "shards"),
    "everypoint.interfaces": ("commands napari_plugin viewer",),
}
# The packages from which everypoint/__init__.py offers names.
OFFERED = ("api", "applications", "base", "data", "dataset", "fitted", "matches", "motion", "pipeline", "stream")


def module_of(path: str) -> str:
    """The dotted name of a file."""
    return path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")


def place_in(folder: str, name: str) -> tuple[str, int | None]:
    """The member of a folder that contains a dotted name, and its layer. The layer is None if the order omits it."""
    layers = {member: number for number, layer in enumerate(ORDERS[folder]) for member in layer.split()}
    parts = name.removeprefix(f"{folder}.").split(".")
    member = ".".join(parts[:2]) if ".".join(parts[:2]) in layers else parts[0]
    return member, layers.get(member)


def _objection(module: str, imported: str) -> str:
    """Why a module may not import a name; empty if it may."""
    if module == "everypoint":
        return "" if imported.split(".")[1] in OFFERED else f"everypoint does not offer names from {imported}"
    for folder in ORDERS:
        if module.startswith(f"{folder}.") and imported.startswith(f"{folder}."):
            (source, layer), (target, target_layer) = place_in(folder, module), place_in(folder, imported)
            if layer is None or target_layer is None:
                return f"{source} or {target} is in no layer of {folder}; see ORDERS in tests/guards/layers.py"
            if source != target and target_layer >= layer:
                return f"{source} imports {target}, which is not in a lower layer of {folder}"
    return ""


def upward_imports(path: str, tree: ast.Module) -> Iterator[Finding]:
    """Imports from the same or a higher layer, including those inside functions and those for types only.

    ``everypoint/__init__.py`` alone may name the interface that it offers.
    """
    for node in _imports(tree):
        for objection in sorted({_objection(module_of(path), name) for name in _imported(node)} - {""}):
            yield Finding(node.lineno, objection)
        if isinstance(node, ast.ImportFrom) and node.level:
            yield Finding(node.lineno, "relative import")


def circle(trees: Mapping[str, ast.Module]) -> list[str]:
    """Modules of which each imports the next, and the last is the first again; empty if there are none.

    ``trees`` are by path. All imports count here too, except those with which ``everypoint/__init__.py`` offers the
    interface: it carries them out on first use.
    """
    modules = {module_of(path): trees[path] for path in trees}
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
