"""Where the files of the workflow are: inside the installed package, or at the top of a checkout."""

from __future__ import annotations

from pathlib import Path


def workflow_folder() -> Path:
    """The folder with the ``Snakefile``, its rules, scripts and profiles, and the default configuration.

    A wheel has them in ``everypoint/workflow``, where ``pyproject.toml`` puts them.
    """
    package = Path(__file__).resolve().parents[2]
    installed = package / "workflow"
    return installed if installed.is_dir() else package.parent


def ready_experiments() -> dict[str, Path]:
    """The files of the experiments that ship with everypoint, by name."""
    return {path.stem: path for path in sorted(workflow_folder().glob("experiments/*.yaml"))}
