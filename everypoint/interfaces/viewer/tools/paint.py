"""The Paint tool: a task carries the document's layers through the video, behind its objects."""

import contextlib
import functools
import secrets
import threading
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from everypoint.applications.propagate.layers import Layer, rendered
from everypoint.applications.propagate.stored import FOLDER, RenderedLayer, has_rendered, layer_digest, load_rendered
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.masks import PALETTE
from everypoint.errors import InputError
from everypoint.interfaces.viewer.document.paint_folder import layer_of
from everypoint.interfaces.viewer.kept import Kept
from everypoint.interfaces.viewer.tasks import Task, Tasks, step, wait_for
from everypoint.interfaces.viewer.tools.objects import ObjectTool
from everypoint.interfaces.viewer.tracking.board import runs
from everypoint.interfaces.viewer.videos import Video
from everypoint.interfaces.viewer.work import Work

if TYPE_CHECKING:
    from everypoint.applications.propagate.result import Propagated
    from everypoint.pipeline.clip.clip import Clip
    from everypoint.pipeline.clip.footage import Footage

PRESET = "motion-model"
REMEMBERED = 4  # results of earlier placements that stay in memory for undo


class Carried(NamedTuple):
    """One layer in all frames."""

    id: str  # in the addresses of its images
    files: list[bytes]  # a PNG image per frame
    present: list[tuple[int, int]]  # runs of frames
    behind: frozenset[str]  # the objects of that time

    @classmethod
    def of(cls, layer: RenderedLayer) -> Carried:
        """With a new id."""
        return cls(secrets.token_hex(6), layer.files, runs(layer.present), layer.behind)


class PaintTool:
    """The paint of one video. ``footage`` waits for its scan."""

    def __init__(
        self,
        video: Video,
        meta: VideoMeta,
        *,
        work: Work,
        models: Mapping[str, Path],
        tasks: Tasks,
        footage: Callable[[], Footage],
        kept: Kept,
        objects: ObjectTool,
    ) -> None:
        self._used = meta.used_range
        self._video = video
        self._meta = meta
        self._work = work
        self._tasks = tasks
        self._footage = footage
        self._kept = kept
        self._objects = objects
        self._path = models.get(PRESET) or next(iter(models.values()), kept.folder / f"{PRESET}.pt")
        self._lock = threading.Lock()
        self._clip: Clip | None = None
        self._task: Task | None = None
        self._carried: dict[str, Carried] = {}  # by placement
        self._of_run: dict[str, Carried | None] = {}  # the same; None if the run has not rendered it

    def layers(self) -> dict[str, Layer]:
        """The layers that are placed in the frames in use, by key."""
        items = self._work.document.of_kind("paint")
        return {key: layer_of(item) for key, item in items.items() if item["frame"] in self._used}

    def state(self) -> dict[str, Any]:
        """Whether there is a model, whether the task is running, and the ``rows`` of the followed layers."""
        task = self._task
        busy = task is not None and not task.future.done()
        rows = {
            key: {"id": found.id, "present": found.present, "final": self._is_final(layer)}
            for key, layer in self.layers().items()
            if (found := self._known(layer))
        }
        return {
            "fitted": self._clip is not None or self._path.is_file(),
            "busy": busy,
            "error": task.error if task else "",
            "rows": rows,
            "stored": [{"id": one.id, "present": one.present} for one in self._stored],
        }

    @functools.cached_property
    def _stored(self) -> list[Carried]:
        """The layers that one preset of a run has rendered, if their placements cannot be read beside the video."""
        results = self._video.results
        files = sorted(results.glob(f"{FOLDER}/*/*.npz")) if results and not self._video.own_entry else []
        layers = (load_rendered(file.parents[2], file.stem) for file in files if file.parent == files[0].parent)
        return [Carried.of(layer) for layer in layers if layer]

    def follow(self, layers: Sequence[Layer] | None = None) -> Task:
        """Start a task that propagates the outdated ones of these layers, by default of all."""
        with self._lock:
            self._task = self._tasks.start("Following the paint", lambda: self._follow(layers), self._task)
            return self._task

    def results(self, layers: Sequence[Layer] | None = None) -> list[Propagated]:
        """Propagate these layers, by default all, and wait for the result of each."""
        from everypoint.applications.propagate.result import Propagated  # imports torch

        layers = list(self.layers().values()) if layers is None else layers
        if not layers or not all(layer.frame in self._used and layer.image in self._work.images for layer in layers):
            raise InputError("there is no paint", cure="drop an image on the video")
        self._objects.known()
        if not all(map(self._is_final, layers)):
            task = self.follow(layers)
            with step("Waiting for the paint"):
                wait_for(task.future)
            if task.error or task.stopped.is_set():
                raise InputError(task.error or "the paint was stopped before the last frame")
        footage = self._footage()
        return [Propagated(footage, one.files, PALETTE, footage.entry) for one in map(self._known, layers) if one]

    def result(self, layers: Sequence[Layer] | None = None) -> Propagated:
        """The :meth:`results` composited into one, with later layers on top."""
        return functools.reduce(lambda below, above: below.under(above), self.results(layers))

    def png(self, t: int, result: str) -> bytes | None:
        """One frame of the result with this id, if it is still there."""
        known = [*self._carried.values(), *self._of_run.values(), *self._stored]
        return next((one.files[t] for one in known if one and one.id == result), None)

    def _known(self, layer: Layer) -> Carried | None:
        """The cached result of a layer: this session's, or else the workflow's; None if there is none."""
        placement = _placement(layer)
        with self._lock:
            if placement not in self._carried and placement not in self._of_run:
                self._of_run[placement] = self._rendered_by_run(layer)
            return self._carried.get(placement) or self._of_run.get(placement)

    def _rendered_by_run(self, layer: Layer) -> Carried | None:
        results = self._video.results
        if results is None or not has_rendered(results) or layer.image not in self._work.images:
            return None
        with contextlib.suppress(InputError):  # following it reports what is wrong with its image
            image = rendered(layer, self._work.images[layer.image], self._meta.original_size)
            digest = layer_digest(self._meta, self._used.index(layer.frame), image, layer.changes)
            if found := load_rendered(results, digest):
                return Carried.of(found)
        return None

    def _is_final(self, layer: Layer) -> bool:
        found = self._known(layer)
        return found is not None and found.behind == self._objects_cache_key()

    def _objects_cache_key(self) -> frozenset[str]:
        return self._objects.digest() if self._objects.known(wait=False) else frozenset()

    def _follow(self, layers: Sequence[Layer] | None) -> None:
        from everypoint.interfaces.viewer.tools.painting import carried, clip_with_model  # imports torch

        footage = self._footage()
        self._objects.resume()
        self._clip = self._clip or clip_with_model(footage, PRESET, self._path, self._kept, self._objects.known())
        objects = self._objects.known()
        behind = self._objects_cache_key()
        layers = layers or list(self.layers().values())  # as they are after the fit
        for layer in (layer for layer in layers if not self._is_final(layer)):
            with step(f"Following {layer.name}"):
                image = rendered(layer, self._work.images[layer.image], footage.meta.original_size)
                images = carried(self._clip, layer, image, objects)
                found = Carried.of(RenderedLayer.of(map(images.file, range(len(images))), behind))
            self._carried = self._carried | {_placement(layer): found}
        needed = {*map(_placement, [*layers, *self.layers().values()]), *list(self._carried)[-REMEMBERED:]}
        self._carried = {placement: one for placement, one in self._carried.items() if placement in needed}


def _placement(layer: Layer) -> str:
    return layer.model_dump_json(exclude={"name"})
