"""Entry points only translate: they leave it to ``everypoint/pipeline/clip/`` to assemble a tracker."""

import ast

from tests.guards import Finding

PACKAGES = ("pipeline/stages", "pipeline/plan", "interfaces", "api.py", "fitted.py")
ENGINE = {"TrackInputs", "ClipTracker"}


def own_trackers(tree):
    """Every import or use of the engine's classes, and every call of the constructor of ``Clip``."""
    for node in ast.walk(tree):
        if (name := _name(node)) in ENGINE:
            yield Finding(node.lineno, f"{name} belongs behind Clip.of")
        if isinstance(node, ast.Call) and _name(node.func) == "Clip":
            yield Finding(node.lineno, "use Clip.of, which has the options in force")


def _name(node):
    return node.name if isinstance(node, ast.alias) else getattr(node, "id", None) or getattr(node, "attr", None)
