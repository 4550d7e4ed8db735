"""Finds the source files that belong to a plug-in, as opposed to the libraries that it imports."""

import functools
import os
import re
import sys
from collections.abc import Iterator
from importlib.metadata import distributions
from pathlib import Path

INSTALLED = frozenset({"site-packages", "dist-packages"})
VISIBLE_FOLDERS = "[!._]*/"
DATA_SUFFIXES = (".json", ".yaml", ".yml", ".toml", ".npy", ".npz", ".pt", ".pth", ".ckpt", ".safetensors", ".onnx")


class ProjectFiles:
    """The files of an imported module's package, and of those that were installed with it or lie beside it.

    Folders of the project that the plug-in has added to ``sys.path`` are searched too.
    """

    def __init__(self, module: str) -> None:
        self._top = module.partition(".")[0]
        self._root: Path | None = None
        if file := getattr(sys.modules.get(module), "__file__", None):
            self._root = Path(file).absolute().parents[module.count(".") + (Path(file).stem == "__init__")]

    def file(self, module: str) -> Path | None:
        """The source of a module; None if it belongs to others."""
        if self._root is None:
            return None
        if module.partition(".")[0] == self._top and (own := _source_in(self._root, module)):
            return own
        beside = self._root / f"{module}.py"
        if "." not in module and self._root.name not in INSTALLED and beside.is_file():
            return beside
        found = (_source_in(folder, module) for folder in self._search_path)
        return next((file for file in found if file and self._owns(module, file)), None)

    def modules_named_by(self, text: str) -> list[str]:
        """All modules of the top-level package that the text names, since the import may load any of them."""
        top = self._top if text.startswith(".") else text.partition(".")[0]
        if self._root is None or not top.isidentifier() or not self._owns(top, self._root / top):
            return []
        paths = (file.relative_to(self._root).with_suffix("") for file in (self._root / top).rglob("*.py"))
        names = {top, *(".".join(path.parts).removesuffix(".__init__") for path in paths)}
        return list(filter(self.file, names))

    def data_files(self, module: str, texts: set[str]) -> list[Path]:
        """The files of weights or settings whose paths end with one of the texts.

        All of the module's top-level package is searched. Outside of it there may be results and data sets, so only
        the folders beside the module count there, and those that the texts name.
        """
        names = [text for text in texts if text.endswith(DATA_SUFFIXES)]
        if (source := self.file(module)) is None or not names:
            return []
        depth = module.count(".") + (source.stem == "__init__")
        folders = {source.parent, *source.parent.glob(VISIBLE_FOLDERS)}
        folders.update(source.parents[depth - 1].glob("**/") if depth else ())
        parts = {part for text in texts for part in re.split(r"[/\\]", text)}
        for start in {*folders, source.parents[depth]}:  # the last contains the package
            folders.update(_named_below(start, parts))
        return [path for folder in folders for name in names if os.path.isfile(path := folder / name)]

    @functools.cached_property
    def _search_path(self) -> list[Path]:
        if self._root is None:
            return []
        inside = [folder for folder in (Path(name).absolute() for name in sys.path) if self._root in folder.parents]
        return [self._root, *(folder for folder in inside if folder.name not in INSTALLED)]

    def _owns(self, module: str, path: Path) -> bool:
        """Whether a file belongs to the plug-in's distribution, or to none and lies outside of site-packages."""
        if self._root is None or module.partition(".")[0] in {"everypoint", *sys.stdlib_module_names}:
            return False
        top = path.relative_to(self._root).parts[0].removesuffix(".py")
        owners = [names for names in self._distributions if top in names]
        return any(self._top in names for names in owners) if owners else self._root.name not in INSTALLED

    @functools.cached_property
    def _distributions(self) -> list[set[str]]:
        """The top-level names of each distribution that is installed beside the plug-in."""
        records = (found.read_text("RECORD") or "" for found in distributions(path=[str(self._root)]))
        return [{line.partition("/")[0].partition(".")[0] for line in record.splitlines()} for record in records]


def _named_below(folder: Path, texts: set[str]) -> Iterator[Path]:
    """The folders at any depth whose paths can be put together from these texts."""
    for child in folder.glob(VISIBLE_FOLDERS):
        if child.name in texts:
            yield child
            yield from _named_below(child, texts)


def _source_in(folder: Path, module: str) -> Path | None:
    path = folder.joinpath(*module.split("."))
    return next(filter(Path.is_file, [path / "__init__.py", Path(f"{path}.py")]), None)
