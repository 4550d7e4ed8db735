"""The state of a video's results when they were opened. A page never mixes it with the files of a later run."""

from pathlib import Path

from everypoint.data.video.paths import shown
from everypoint.errors import InputError
from everypoint.interfaces.viewer.kept import identity

SHOWN = (  # the files from which the page is made, as patterns in a video's folder
    "frames/video.json",
    "frames/frames.npy",
    "queries/*.npz",
    "objects/objects.json",
    "geometry/geometry.npz",
    "tracks/*/tracks.npz",
    "optimize/*/model.pt",
    "pseudo_depth/*/pseudo_depth.npy",
    "evaluate/*/metrics.json",
    "layers/*/*.npz",
)


class OutdatedError(InputError):
    """The page has asked for a part of results that have been replaced since."""

    def __init__(self, what: str) -> None:
        super().__init__(f"a run has replaced {what}", cure="reload the page to see the new results")


class Snapshot:
    """The sizes and times of the files in a video's folder of ``results``, which is None if it has none."""

    def __init__(self, results: Path | None) -> None:
        self.results = results
        self._files = self._read()

    def _read(self) -> dict[Path, object]:
        folder = self.results
        return {path: identity(path) for pattern in SHOWN for path in folder.glob(pattern)} if folder else {}

    def is_current(self) -> bool:
        """Whether no file has been added, changed or removed since."""
        return self._read() == self._files

    def check(self, path: Path) -> None:
        """Raise :class:`OutdatedError` if one of the files has changed since."""
        if self.results and path in self._files and identity(path) != self._files[path]:
            raise OutdatedError(shown(path.relative_to(self.results).as_posix()))
