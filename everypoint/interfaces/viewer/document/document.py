"""The items of one video, with one history and one Save."""

import itertools
import operator
import secrets
import threading
from collections import deque
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Protocol

from everypoint.applications.segmentation.numbering import numbers_of, with_numbers
from everypoint.base.artifacts.runs.notes import warnings
from everypoint.errors import EverypointError, InputError
from everypoint.interfaces.viewer.document.items import Change, Item, Pair, content, marks_of, object_items
from everypoint.interfaces.viewer.document.merge import merged
from everypoint.interfaces.viewer.document.recovery import Recovery

MAX_STEPS = 200  # that can be undone
MAX_NOTES = 20

Step = list[Change]


class Store(Protocol):
    """Where the items of one kind are saved. Expected failures are an :class:`EverypointError`."""

    is_behind: bool  # whether it has given items that its file still lacks

    def checked(self, item: Item) -> Item:
        """Validate an item from the page, and normalise it to what reading it back would give."""

    def stamp(self) -> object:
        """A value that changes whenever the file changes."""

    def read(self) -> list[Item]:
        """The items as they are saved now."""

    def write(self, before: Mapping[str, Item], after: Mapping[str, Item]) -> str:
        """Apply a change of the items, by key, to the file that was just read, and return its name."""


class Document:
    """The shared state of one video's editor, with undo, redo and Save.

    It loads the files of ``stores``, one per kind of item, and then the unsaved work in ``recovery``.

    ``drawn`` returns the names of the objects whose masks have no marks, and which are no items. ``first_name`` returns
    the name that an item had in the last run.
    """

    def __init__(
        self,
        stores: Mapping[str, Store],
        recovery: Recovery,
        drawn: Callable[[], Collection[str]] = tuple,
        first_name: Callable[[Item], str] = operator.itemgetter("name"),
    ) -> None:
        self._first_name = first_name
        self._stores = stores
        self._drawn = drawn
        self._recovery = recovery
        self._lock = threading.RLock()
        self._items: dict[str, Item | None] = {}  # a deleted one keeps its place, for undo
        self._saved: dict[str, Item] = {}  # as the files were read last
        self._stamps: dict[str, object] = {}
        self._problems: dict[str, str] = {}  # why the file of a kind cannot be read
        self._revision = 1
        self._revisions: dict[str, int] = {}  # in which each item has changed last
        self._notes: deque[tuple[int, str]] = deque(maxlen=MAX_NOTES)
        self._told = 0  # the last revision that any tab has got
        self._past: deque[Step] = deque(maxlen=MAX_STEPS)
        self._future: list[Step] = []
        for before, after in recovery.read():
            key = self._new_key(before or after or {})
            self._put(key, after)
            if before:
                self._saved[key] = before
        self.refresh()

    # ------------------------------------------------------------------------------------------------ looking

    def of_kind(self, kind: str) -> dict[str, Item]:
        """The present items of one kind in their order, by key."""
        with self._lock:
            return {key: item for key, item in self._items.items() if item and item["kind"] == kind}

    def unsaved(self) -> set[str]:
        """The kinds whose items differ from their files."""
        with self._lock:
            pairs = [(self._saved.get(key), content(item)) for key, item in self._items.items()]
        behind = {kind for kind, store in self._stores.items() if store.is_behind}
        return behind | {(saved or item or {})["kind"] for saved, item in pairs if saved != item}

    def changes(self) -> list[Pair]:
        """The items that differ from their files, each as it is saved and as it is here."""
        with self._lock:
            pairs = [(self._saved.get(key), item) for key, item in self._items.items()]
        return [(saved, item) for saved, item in pairs if saved != item]

    def state(self, since: int = 0) -> dict[str, Any]:
        """The changes since the revision ``since``, as JSON for a tab. Unchanged items are null."""
        with self._lock:
            self.refresh()
            items = [[key, item if self._revisions[key] > since else None] for key, item in self._items.items() if item]
            notes = [note for revision, note in self._notes if revision > (since or self._told)]
            self._told = self._revision
            return {
                "revision": self._revision,
                "items": items if since < self._revision else None,
                "notes": notes,
                "problems": list(self._problems.values()),
                "unsaved": bool(self.unsaved()),
                "recoverable": self._recovery.works,
                "undo": bool(self._past),
                "redo": bool(self._future),
            }

    # ------------------------------------------------------------------------------------------------ editing

    def edit(self, changes: Sequence[Change]) -> Step:
        """Apply the changes of a tab, which may not have seen the latest ones, as one step of the history."""
        checked = [Change(key, self._checked_base(key, before), self._checked(after)) for key, before, after in changes]
        with self._lock:
            self.refresh()
            if step := self._apply(checked):
                self._past.append(step)
                self._future.clear()
            return step

    def undo(self) -> None:
        """Take back the last step. What has come from the files since then stays."""
        with self._lock:
            if self._past:
                self._future.append(self._revert(self._past.pop()))

    def redo(self) -> None:
        """Take back the last undo."""
        with self._lock:
            if self._future:
                self._past.append(self._revert(self._future.pop()))

    def retract(self, step: Step, reason: str) -> None:
        """Revert a step that has failed, remove it from the undo history, and show the reason."""
        with self._lock:
            if step in self._past:
                self._past.remove(step)
                self._revert(step)
            self._note(reason)

    def _checked(self, item: Item | None) -> Item | None:
        if item is None:
            return None
        if str(item.get("kind")) not in self._stores or not isinstance(item.get("name"), str):
            raise InputError("the page sent invalid values", cure="reload it")
        return self._stores[item["kind"]].checked(item) | ({"view": item["view"]} if item.get("view") else {})

    def _checked_base(self, key: str, item: Item | None) -> Item | None:
        """Validate the item that an edit starts from, unless it is ours: an invalid one must remain editable."""
        return item if item == self._items.get(key) else self._checked(item)

    def _revert(self, step: Step) -> Step:
        self.refresh()
        return self._apply([Change(key, after, before) for key, before, after in step])

    def _apply(self, changes: Sequence[Change]) -> Step:
        """Merge changes into the items, resolve duplicate names, and return what has really changed."""
        old = dict(self._items)
        objects = self.of_kind("object")
        for key, before, after in changes:
            self._put(key, item := merged(before, after, old.get(key)))
            if item and not after:
                self._note(f"{item['name']} stays, because it has been changed elsewhere.")
        self._resolve_duplicate_names({key: item for key, item in old.items() if item})
        if objects and objects != self.of_kind("object"):
            self._keep_numbers(objects)
        self._write_recovery()
        return [Change(key, old.get(key), item) for key, item in self._items.items() if item != old.get(key)]

    def _keep_numbers(self, before: Mapping[str, Item]) -> None:
        """Let the objects keep the numbers, and so the colours, that they had before an edit."""
        after, drawn = self.of_kind("object"), self._drawn()
        old = numbers_of(marks_of(before.values()), drawn)
        wanted = {item["name"]: old[before[key]["name"]] for key, item in after.items() if key in before}
        numbered = object_items(with_numbers(marks_of(after.values()), wanted, drawn))
        for (key, item), new in zip(after.items(), numbered, strict=True):
            if new["marks"] != item["marks"]:
                self._put(key, item | new)

    def _put(self, key: str, item: Item | None) -> None:
        self._items[key] = item
        self._revision += 1
        self._revisions[key] = self._revision

    def _note(self, text: str) -> None:
        self._revision += 1
        self._notes.append((self._revision, text))

    def _resolve_duplicate_names(self, elders: Mapping[str, Item]) -> None:
        """Rename items whose name is taken, and drop exact copies. Those in ``elders`` keep their names."""
        present = {key: item for key, item in self._items.items() if item}
        taken = {(item["kind"], item["name"]) for item in present.values()}
        owners: dict[tuple[str, str], Item] = {}
        for key in sorted(present, key=lambda key: elders.get(key, {}).get("name") != present[key]["name"]):
            item = present[key]
            kind, name = item["kind"], item["name"]
            if (kind, name) not in owners:
                owners[kind, name] = item
            elif content(owners[kind, name]) == content(item):
                self._put(key, None)
            else:
                free = next(new for n in itertools.count(2) if (kind, new := f"{name[:190]} ({n})") not in taken)
                taken.add((kind, free))
                self._put(key, item | {"name": free})
                self._note(f"The name {name} has been taken meanwhile, so yours is now {free}.")

    def _write_recovery(self) -> None:
        self._recovery.write(self.changes())

    # -------------------------------------------------------------------------------------------------- files

    def refresh(self) -> None:
        """Merge the files that have changed on disk into the items."""
        with self._lock:
            changed = [kind for kind, store in self._stores.items() if store.stamp() != self._stamps.get(kind, ...)]
            for kind in changed:
                with warnings() as notes:
                    order = self._read(kind)
                self._items = dict.fromkeys(order) | self._items
                self._revision += 1
                for note in notes:
                    self._note(note)
            if changed:
                self._write_recovery()

    def save(self) -> list[str]:
        """Write the changes into their files as these are now, and return the files' names.

        Raises :class:`InputError` if one cannot be read or written. The others are still saved.
        """
        names, failures = [], []
        with self._lock:
            for kind in [kind for kind in self._stores if kind in self.unsaved()]:
                try:
                    names.append(self._save(kind))
                except EverypointError as error:
                    failures.append(str(error))
            self._write_recovery()
        if failures:
            raise InputError(" ".join([*(f"Saved in {name}." for name in names), "Not saved:", *failures]))
        return names

    def _save(self, kind: str) -> str:
        self._read(kind)  # whatever its stamp: a file's time can be coarse
        if kind in self._problems:
            raise InputError(self._problems[kind])
        before = self._saved_of(kind)
        after = {key: content(item) or {} for key, item in self.of_kind(kind).items()}
        name = self._stores[kind].write(before, self.of_kind(kind))
        self._saved = {key: item for key, item in self._saved.items() if key not in before} | after
        self._read(kind)
        return name

    def _saved_of(self, kind: str) -> dict[str, Item]:
        return {key: item for key, item in self._saved.items() if item["kind"] == kind}

    def _read(self, kind: str) -> list[str]:
        """Merge a file into the items, and return its keys. One that cannot be read changes nothing."""
        self._stamps[kind] = self._stores[kind].stamp()
        try:
            found = self._stores[kind].read()
        except EverypointError as error:
            self._problems[kind] = str(error)
            return []
        self._problems.pop(kind, None)
        before = self._saved_of(kind)
        keys = _keys_by_name(before, found)
        now = {keys.get(item["name"]) or self._new_key(item): item for item in found}
        for key in before | now:
            if before.get(key) != now.get(key):
                self._put(key, merged(before.get(key), self._items.get(key), now.get(key)))
        self._saved = {key: item for key, item in self._saved.items() if key not in before} | now
        self._resolve_duplicate_names(now)
        return list(now)

    def _new_key(self, item: Item) -> str:
        """A key for a new item. It is ``kind:name`` if possible, by which the page finds a run's track of a point."""
        key = f"{item['kind']}:{self._first_name(item)}"
        return f"{key} {secrets.token_hex(6)}" if key in self._items and item["name"] else key


def _keys_by_name(before: Mapping[str, Item], found: Sequence[Item]) -> dict[str, str]:
    """Map the names in a file to the keys of its former items. A renamed item is recognised by its first position."""
    keys, names = {item["name"]: key for key, item in before.items()}, {item["name"] for item in found}
    gone = {_origin(item): key for key, item in before.items() if item["name"] not in names}
    for item in found:
        if item["name"] not in keys and (origin := _origin(item)) and origin in gone:
            keys[item["name"]] = gone.pop(origin)
    return keys


def _origin(item: Item) -> tuple[Any, ...]:
    """The frame and position of a point's query or of an object's first mark; empty for other items."""
    entries = item.get("places") or item.get("marks")
    return operator.itemgetter("t", "x", "y")(entries[0]) if entries else ()
