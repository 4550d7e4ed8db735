"""The Object tool: tasks keep the masks in step with the document's marks. Without objects it loads nothing.

Loading SAM 2 earlier would cost everybody its memory, and compete with the first clicks on points.
"""

import threading
from collections.abc import Callable, Collection, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import cv2
import numpy as np

from everypoint.data.marks.mark import Mark
from everypoint.errors import EverypointError, InputError
from everypoint.interfaces.viewer.document.document import Document, Step
from everypoint.interfaces.viewer.document.items import Change, Item, marks_of
from everypoint.interfaces.viewer.kept import Kept, digest_of
from everypoint.interfaces.viewer.tasks import Task, Tasks, rest, step, wait_for

if TYPE_CHECKING:
    from everypoint.applications.segmentation.objects import Objects
    from everypoint.interfaces.viewer.tools.masks import Masks
    from everypoint.pipeline.clip.footage import Footage

PAUSE = 1.0  # s without another click before objects are followed


class ObjectTool:
    """The objects of one video.

    ``footage`` waits for its scan, ``drawn`` tells whether it has drawn masks, and ``stored`` lists the objects of a
    run whose marks are not at hand.
    """

    def __init__(
        self,
        document: Document,
        tasks: Tasks,
        footage: Callable[[], Footage],
        kept: Kept,
        *,
        drawn: bool,
        stored: Path | None = None,
    ) -> None:
        self._stored = stored
        self._document = document
        self._tasks = tasks
        self._footage = footage
        self._kept = kept
        self._lock = threading.RLock()
        self._masks: Masks | None = None
        self._items: list[Item] | None = None if drawn or stored else []  # for which masks are wanted
        self._turn = 0  # counts the versions of that list
        self._taken = 0  # the version that the masks on screen belong to
        self._queue: Task | None = None  # the last of the short tasks, which run in order beside the following
        self._looking: Task | None = None
        self._taking: Task | None = None
        self._following: Task | None = None
        self._last_followed: tuple[Objects | None, str] = None, ""

    # ------------------------------------------------------------------------------------------------ marking

    @property
    def marks(self) -> list[Mark]:
        """The marks of all objects."""
        return marks_of(self._document.of_kind("object").values())

    def look(self, t: int) -> Task:
        """Start encoding frame t so that a click is fast, and cancel the previous such task."""
        with self._lock:
            if self._looking:
                self._looking.stopped.set()
            self._queue = self._tasks.start("Preparing this frame", lambda: self._loaded().look(t), self._queue)
            self._looking = self._queue
            return self._looking

    def click(self, changes: Sequence[Change], t: int) -> Task:
        """Edit the document, and begin to segment frame t. If nothing is found there, the edit is taken back."""
        with self._lock:
            self._sync()
            return self._start(t, self._document.edit(changes))

    def resume(self) -> None:
        """Go on after a stop or a failure."""
        with self._lock:
            self._sync()
            if not self._pending() and not self._complete():
                self._start()

    def _sync(self) -> None:
        """Start segmenting if the document's objects have changed."""
        with self._lock:
            if list(self._document.of_kind("object").values()) != self._items:
                self._start()

    def _start(self, t: int = -1, edit: Step | None = None) -> Task:
        items = self._items = list(self._document.of_kind("object").values())
        turn = self._turn = self._turn + 1
        if self._following:
            self._following.stopped.set()
        self._queue = self._tasks.start("Segmenting", lambda: self._take(items, turn, t, edit), self._queue)
        self._taking = self._queue
        return self._taking

    def _take(self, items: Sequence[Item], turn: int, t: int, edit: Step | None) -> None:
        """Give new marks to the masks and start following them. If that fails, retract the ``edit``."""
        try:
            masks = self._loaded()
            masks.take(marks_of(items), t)
        except EverypointError as error:
            if edit:
                self._document.retract(edit, str(error))
            raise

        def follow() -> None:
            rest(PAUSE if t >= 0 else 0)
            masks.follow()

        with self._lock:
            self._taken = turn
            if turn == self._turn and not self._complete():
                self._following = self._tasks.start("Following objects", follow, self._following)

    def _loaded(self) -> Masks:
        if self._masks is None:
            footage = self._footage()
            with step("Loading the Object tool"):
                from everypoint.interfaces.viewer.tools.masks import Masks  # imports torch

                self._masks = Masks(footage, self._kept, self._stored)
        return self._masks

    # ------------------------------------------------------------------------------------------------ results

    def _pending(self) -> Task | None:
        return next((task for task in (self._taking, self._following) if task and not task.future.done()), None)

    def _complete(self) -> bool:
        return self._taken == self._turn and all(one.final for one in (self._masks.shown if self._masks else ()))

    def _error(self) -> str:
        if self._pending() or self._complete():
            return ""
        failed: list[Any] = [self._taking, self._following, *(self._masks.shown if self._masks else ())]
        return next((one.error for one in failed if one and one.error), "")

    def state(self) -> dict[str, Any]:
        """The state for the page. ``followed`` is null until all masks are final, and then a version number."""
        with self._lock:
            self._sync()
            return {
                "followed": self._turn if self._complete() else None,
                "busy": self._pending() is not None,
                "error": self._error() or (self._looking.error if self._looking else ""),
            } | (self._masks.state() if self._masks else {"rows": [], "version": 0})

    def digest(self) -> frozenset[str]:
        """The cache keys of the masks on screen. Renaming an object does not change them."""
        return frozenset(one.file for one in (self._masks.shown if self._masks else ()))

    def _wait(self) -> None:
        with step("Waiting for the objects"):
            self._sync()
            while task := self._pending():
                wait_for(task.future)
                self._sync()

    def known(self, *, wait: bool = True) -> Objects | None:
        """The objects, if there are any and all are followed. ``wait`` waits for work that is under way."""
        if wait:
            self._wait()
        with self._lock:
            self._sync()
            return self._masks.objects if self._masks and self._masks.shown and self._complete() else None

    def last_followed(self) -> tuple[Objects | None, str]:
        """The objects when all were last followed, and a cache key of their masks. It is empty without objects."""
        with self._lock:
            self._sync()
            if self._complete():
                objects = self.known(wait=False)
                self._last_followed = objects, digest_of(sorted(self.digest())) if objects else ""
            return self._last_followed

    def followed(self, names: Collection[str] | None = None) -> Objects:
        """Waits for the masks of all objects or of some; raises :class:`InputError` if they cannot be finished."""
        self._sync()
        if not self._final(names):
            self.resume()
            self._wait()
        with self._lock:
            if not self._final(names):
                raise InputError(self._error() or "the objects were stopped before the last frame")
            if not self._masks or not self._masks.shown:
                raise InputError("there is no object yet", cure="choose Object, and click one")
            return self._masks.objects if names is None else self._masks.objects.select(names)

    def _final(self, names: Collection[str] | None) -> bool:
        if names is None or self._masks is None:
            return self._complete()
        return self._taken == self._turn and all(one.final for one in self._masks.shown if one.marked.name in names)

    def png(self, t: int, hidden: Collection[int] = (), *, cutout: bool = False) -> bytes:
        """The objects of a frame as far as they are known, without those of some numbers."""
        image = self._masks.image(t, hidden, cutout=cutout) if self._masks else np.zeros((1, 1, 4), np.uint8)
        return cv2.imencode(".png", cv2.cvtColor(image, cv2.COLOR_RGBA2BGRA))[1].tobytes()

    def grid(self, number: int, t: int) -> list[list[float]]:
        """Rows (x, y, t) of a refilling grid on an object. Waits for its masks."""
        self.followed()
        return self._loaded().grid(number, t)
