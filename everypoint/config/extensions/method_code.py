"""The code in ``everypoint/motion/`` on which a fit and its tracks depend. Their keys have its digests.

The source is parsed and never imported, so a plan needs no torch.
"""

import functools
import hashlib
import json
import logging
import os
import time
import uuid
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple, override

from everypoint.config.base import Options
from everypoint.config.extensions.digest import WHOLE, Package, Reference, module_digests
from everypoint.config.extensions.package_files import ProjectFiles
from everypoint.config.trackers import ModelPreset, Preset
from everypoint.config.tracking.long_tracks import TrackLosses

MOTION = "everypoint.motion."
# These decide how fast a method runs, what its log shows, and how its model is stored.
UNCOUNTED = ("backends", "layers.operations", "training.cuda_graph", "training.moving", "files")
READOUT = (f"{MOTION}inference.tracker", f"{MOTION}inference.readout", f"{MOTION}windows")
# The converters of published checkpoints build these through their options, and not by an import.
IMPORTED_MODELS = (f"{MOTION}omnimotion.variants.model", f"{MOTION}omnimotion.variants.depth_maps:MODEL")
CHECKOUT = Path(__file__).absolute().parents[3]
IMPORTED_AT = time.time()
INHERITED = "EVERYPOINT_METHOD_DIGESTS"  # the variable in which a driver passes digests on to its jobs

Digests = Mapping[str, str]  # by the path of each file in the checkout

logger = logging.getLogger(__name__)
_known: dict[str, Digests] = {}  # by the name of the code; after an edit, this process still runs the former code
_parsed: dict[str, Digests] = {}  # by a hash of all files and the roots


class Code(NamedTuple):
    """All code that some ``roots`` use, each ``module:name`` or a whole module, and the defaults of some options."""

    roots: tuple[str, ...]
    option_classes: tuple[type[Options], ...] = ()

    @property
    def name(self) -> str:
        """A text that identifies it."""
        return " ".join([*self.roots, *(kind.__name__ for kind in self.option_classes)])

    def digests(self) -> Digests:
        """The digests of its files, as they were when this process first asked."""
        if self.name not in _known:
            defaults = {_path(kind.__module__): _defaults_digest(kind) for kind in self.option_classes}
            _known[self.name] = _source_digests(self.roots) | defaults
        return _known[self.name]


def fit_code(preset: ModelPreset) -> Code:
    """The code that counts in the key of a fit: its model and its trainer with all they use, and their defaults.

    A plug-in's kind of model has a digest of its own, and counts here as the built-in kind that it extends.
    """
    model, on_tracks = preset.model, preset.long_tracks is not None
    built_in: Any = next(kind for kind in type(model).__mro__ if kind.__module__.startswith("everypoint."))
    roots = {model.model_class(on_tracks=on_tracks), f"{getattr(built_in, 'implementation', '')}:MODEL"}
    trainers = model.trainer_module(on_tracks=on_tracks), built_in.trainer_module(on_tracks=on_tracks)
    roots.update(f"{module}:trainer_for" for module in trainers)
    option_classes = (built_in, TrackLosses) if on_tracks else (built_in,)
    return Code(tuple(sorted(root for root in roots if root.startswith(MOTION))), option_classes)


def readout_code(preset: Preset | None = None) -> Code | None:
    """The inference code of a fitted model (also without a preset), or that of a preset's published checkpoint.

    None if the preset uses neither.
    """
    if preset is None or preset.fits_model:
        return Code(READOUT)
    return Code((preset.implementation, *IMPORTED_MODELS)) if preset.reads_checkpoint else None


def code_of_presets(presets: Iterable[Preset]) -> list[Code]:
    """All code that the keys of these presets' results cover."""
    presets = list(presets)
    fits = [fit_code(preset) for preset in presets if isinstance(preset, ModelPreset)]
    return [*fits, *filter(None, map(readout_code, presets))]


def assume_digests(digests: Mapping[str, Digests]) -> None:
    """Let this process plan with the digests of another, which are given by the name of each :class:`Code`."""
    _known.update(digests)


def pass_on_digests() -> None:
    """Spare child processes the parsing that this one has done, which takes a quarter of a second."""
    os.environ[INHERITED] = json.dumps(_parsed)


def distrust_edited_code(presets: Iterable[Preset]) -> None:
    """Give new digests, which no result has, to the files that were saved after this process imported everypoint.

    A notebook may have reloaded such a file or not, so nobody knows which version it runs.
    """
    for code in code_of_presets(presets):
        for path in filter(_is_saved_since_import, code.digests()):
            logger.warning("%s was saved after everypoint was imported; restart Python to reuse stored results", path)
            _known[code.name] = {**code.digests(), path: uuid.uuid4().hex}


def _is_saved_since_import(path: str) -> bool:
    file = CHECKOUT / path
    return file.exists() and IMPORTED_AT < file.stat().st_mtime <= time.time()  # a file server's clock may be ahead


def _source_digests(roots: tuple[str, ...]) -> dict[str, str]:
    """The digests of the files that some roots use. A job takes those of its driver if no file has changed since."""
    files = sorted((CHECKOUT / "everypoint" / "motion").rglob("*.py"))
    version = hashlib.sha256(b"".join(map(Path.read_bytes, files))).hexdigest()
    name = " ".join([version, *roots])
    if (digests := json.loads(os.environ.get(INHERITED, "{}")).get(name)) is None:
        by_module = module_digests(_package(version), map(_reference, roots))
        digests = _parsed[name] = {_path(module): digest for module, digest in by_module.items()}
    return digests


class _MotionFiles(ProjectFiles):
    """Only the files of ``everypoint/motion/`` that count."""

    @override
    def file(self, module: str) -> Path | None:
        within = f"{module.removeprefix(MOTION)}."
        if not module.startswith(MOTION) or within.startswith(tuple(f"{name}." for name in UNCOUNTED)):
            return None
        return super().file(module)


@functools.lru_cache(1)
def _package(version: str) -> Package:
    """The parsed source. Its ``version`` only tells when to parse again."""
    return Package(_MotionFiles("everypoint"), inert_decorators={"operation"})


def _reference(root: str) -> Reference:
    module, _, name = root.partition(":")
    return module, name or WHOLE


def _path(module: str) -> str:
    path = module.replace(".", "/")
    return f"{path}/__init__.py" if (CHECKOUT / path).is_dir() else f"{path}.py"


def _defaults_digest(kind: type[Options]) -> str:
    """A hash of the default values. Keys leave out options at their defaults, so only this notices an edited one."""
    defaults = {name: field.get_default(call_default_factory=True) for name, field in kind.model_fields.items()}
    return hashlib.sha256(json.dumps(defaults, sort_keys=True, default=_plain).encode()).hexdigest()[:12]


def _plain(value: object) -> object:
    """A section of options as JSON, and any other value that JSON lacks as text."""
    return value.depends() if isinstance(value, Options) else str(value)
