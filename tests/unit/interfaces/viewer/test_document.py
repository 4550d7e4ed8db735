"""The document with its real files: two tabs, a person with a text editor, undo, and restarts lose nothing."""

import csv
import itertools
import json
import random
from dataclasses import replace

import numpy as np
import pytest

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import read_marks
from everypoint.data.video.masks import encoded
from everypoint.data.video.sources.discover import only_entry
from everypoint.errors import InputError
from everypoint.interfaces.viewer.document.items import Change, object_items
from everypoint.interfaces.viewer.kept import Kept
from everypoint.interfaces.viewer.videos import Video
from everypoint.interfaces.viewer.work import Work

META = VideoMeta("clip", "", "", 25.0, 100, 48, 1000, 48, 1000)
ROWS = {"point": "places", "object": "marks"}
TABLES = {"point": ("clip.queries.csv", "id"), "object": ("clip.objects.csv", "object")}


@pytest.fixture
def start(tmp_path, monkeypatch):
    """Opens the video as a new process does."""
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    monkeypatch.setattr("os.fsync", lambda _: None)
    (tmp_path / "clip").mkdir()
    for t, data in enumerate([png(0)] * META.frames):
        (tmp_path / "clip" / f"{t}.png").write_bytes(data)
    return lambda: Work(Video("clip", entry=only_entry(tmp_path / "clip")), META, Kept(["clip"]))


def png(value):
    return encoded(np.full((2, 2, 4), (value % 256, value // 256, 0, 128), np.uint8))[0]


def new_item(work, kind, name, t):
    if kind == "point":
        return {"kind": kind, "name": name, "places": [{"t": t, "x": t + 0.1, "y": 9, "visible": True}]}
    if kind == "object":
        return object_items([Mark(name, t, t + 0.1, 9)])[0]
    corners = [[0, 0], [9, 0], [9, 9], [0, 9]]
    return {"kind": kind, "name": name, "image": work.images.add(png(t)), "frame": t, "corners": corners}


def frames_of(*items):
    """Every place, mark and layer of these tests has a frame of its own."""
    rows = [row for item in filter(None, items) for row in item.get("places") or item.get("marks") or [item]]
    return {row.get("t", row.get("frame")) for row in rows} - {None}


def rows_in(path):
    return list(csv.DictReader(path.read_text().splitlines())) if path.exists() else []


class Session:
    """Random users. ``wanted`` is all that they have made and not knowingly removed; ``saved`` has reached a file."""

    def __init__(self, start, folder, seed):
        self.start, self.folder, self.draw = start, folder, random.Random(seed)
        self.counter = itertools.count(2)
        self.wanted, self.saved = set(), set()
        self.restart()

    def restart(self):
        self.work = self.start()
        self.past, self.future = [], []  # what each step has added and removed
        self.tabs = [{"since": 0, "items": {}} for _ in range(2)]
        for tab in self.tabs:
            self.hear(tab)

    def hear(self, tab):
        state = json.loads(json.dumps(self.work.document.state(tab["since"])))
        assert not state["problems"]
        if state["items"] is not None:
            tab["items"] = {key: item or tab["items"][key] for key, item in state["items"]}
        tab["since"] = state["revision"]
        assert list(tab["items"].items()) == list(map(tuple, self.work.document.state()["items"]))

    def reload(self):
        self.tabs[0] = {"since": 0, "items": {}}
        self.hear(self.tabs[0])

    def shown(self):
        return frames_of(*(item for _, item in self.work.document.state()["items"]))

    def edit(self):
        """By a tab that has not heard of anything since its own last edit."""
        tab, t = self.tabs[0], next(self.counter)
        kind = self.draw.choice([*ROWS, "paint"])
        own = {key: item for key, item in tab["items"].items() if item["kind"] == kind}
        name = next(f"n{n}" for n in itertools.count() if all(item["name"] != f"n{n}" for item in own.values()))
        key, after = self.draw.choice([*own, f"{kind}:new {t}"]), new_item(self.work, kind, name, t)
        if before := own.get(key):
            choices = [None, before | {"name": name}]
            if field := ROWS.get(kind):
                choices += [before | {field: before[field] + after[field]}] * 2
                choices += [before | {field: before[field][:-1]}] * (len(before[field]) > 1)
            after = self.draw.choice(choices)
        shown = self.shown()
        if self.work.document.edit([Change(key, before, after)]):
            self.past.append((self.shown() - shown, shown - self.shown()))
            self.future = []
        self.wanted -= frames_of(before) - frames_of(after)
        self.wanted |= frames_of(after) - frames_of(before)
        self.hear(tab)

    def undo(self):
        self.revert(self.work.document.undo, self.past, self.future)

    def redo(self):
        self.revert(self.work.document.redo, self.future, self.past)

    def revert(self, command, source, target):
        shown = self.shown()
        command()
        if source:
            added, removed = source.pop()
            self.wanted = self.wanted - added | removed
            target.append((self.shown() - shown, shown - self.shown()))

    def type(self):
        """A row in a text editor, for a name that the file or the page may have already."""
        file, column = self.draw.choice(list(TABLES.values()))
        t = next(self.counter)
        rows = [*rows_in(self.folder / file), {column: f"n{self.draw.randrange(4)}", "t": t, "x": t, "y": 9}]
        with (self.folder / file).open("w", newline="") as text:
            writer = csv.DictWriter(text, list(rows[0]))
            writer.writeheader()
            writer.writerows(rows)
        self.wanted.add(t)
        self.saved.add(t)

    def save(self):
        self.saved = self.shown()
        self.work.document.save()
        assert not self.work.document.unsaved()

    def on_disk(self):
        listing = self.folder / "clip.paint" / "layers.json"
        layers = json.loads(listing.read_text())["layers"] if listing.exists() else []
        assert all(listing.with_name(layer["image"]).read_bytes() == png(layer["frame"]) for layer in layers)
        return frames_of(*layers) | {
            int(row["t"]) for file, _ in TABLES.values() for row in rows_in(self.folder / file)
        }


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_random_work_in_two_tabs_is_never_lost(start, tmp_path, seed):
    session = Session(start, tmp_path, seed)
    weights = {"edit": 10, "undo": 4, "redo": 2, "type": 2, "save": 3, "reload": 1, "restart": 1}
    for action in session.draw.choices(list(weights), list(weights.values()), k=120):
        session.draw.shuffle(session.tabs)
        shown = session.shown()
        getattr(session, action)()
        assert session.wanted <= session.shown(), action
        assert session.on_disk() == session.saved, action
        if action in ("save", "reload", "restart"):
            assert session.shown() == shown, action
    assert session.wanted


def test_one_history_undoes_all_kinds_also_across_a_save(start, tmp_path):
    work = start()
    for t, kind in enumerate([*ROWS, "paint"]):
        work.document.edit([Change(kind, None, new_item(work, kind, "a", t))])
    assert work.document.save() == ["clip.queries.csv", "clip.objects.csv", "clip.paint"]
    for left in ({0, 1}, {0}, set()):
        work.document.undo()
        assert frames_of(*dict(work.document.state()["items"]).values()) == left
    work.document.save()
    assert sorted(path.name for path in tmp_path.glob("clip*")) == ["clip", "clip.queries.csv.before"]
    assert not list(tmp_path.glob("cache/unsaved/*"))


def test_save_keeps_own_columns_typed_rows_and_the_order_of_clicks(start, tmp_path):
    file = tmp_path / "clip.objects.csv"
    file.write_text("object;t;x;y;note\nred;0;5;5;one\nblue;0;6;6;two\nred;2000;7;7;three\n")
    document = start().document
    red, blue = document.of_kind("object").values()
    more = object_items([Mark("red", 3, 8, 8)])[0]["marks"]
    document.edit([Change("object:red", red, red | {"marks": red["marks"] + more})])
    document.edit([Change("object:blue", blue, blue | {"name": "sky"})])
    file.write_text(file.read_text() + "green;1;9;9;typed\n")
    document.save()
    lines = file.read_text().splitlines()
    assert [line for line in lines if "red" in line] == ["red;0;5;5;one", "red;2000;7;7;three", "red;3;8;8;"]
    assert [line for line in lines if "red" not in line] == ["object;t;x;y;note", "sky;0;6;6;two", "green;1;9;9;typed"]


def test_a_damaged_file_is_never_overwritten_and_holds_up_no_other(start, tmp_path):
    work = start()
    work.document.edit([Change(kind, None, new_item(work, kind, "a", 1)) for kind in ROWS])
    (file := tmp_path / "clip.queries.csv").write_text("t,x,y\n0,oops,3\n")
    with pytest.raises(InputError, match=r"Saved in clip.objects.csv. Not saved: .*oops"):
        work.document.save()
    document = start().document
    assert "oops" in document.state()["problems"][0]
    file.write_text(file.read_text().replace("oops", "4"))
    document.save()
    assert [row["x"] for row in rows_in(file)] == ["4", "1.1"]


def test_the_unsaved_work_of_an_earlier_release_comes_back_once(start, tmp_path):
    kept = Kept(["clip"])
    point = {
        "id": "point-1",
        "name": "nose",
        "colour": "#102030",
        "places": [{"t": 1, "x": 2, "y": 3, "visible": True}],
    }
    kept.keep_page({"points": [point], "saved": [], "study": {"options": {"window": 7}, "curves": [], "saved": {}}})
    atomic.write_json(kept.folder / "marks.json", [[], [["1", 0, 8.0, 9.0, True, None, None, 2]]])
    assert start().document.save() == ["clip.queries.csv", "clip.measure.yaml", "clip.objects.csv"]
    assert read_marks(tmp_path / "clip.objects.csv") == [Mark("1", 0, 8, 9, answer=2)]
    (tmp_path / "clip.objects.csv").unlink()
    assert not start().document.unsaved()


def test_drawn_paint_becomes_the_first_layer_and_its_file_stays(start, tmp_path):
    (drawn := tmp_path / "clip.propagate.png").write_bytes(png(7))
    work = start()
    work.document.edit([Change("new", None, new_item(work, "paint", "logo", 3))])
    assert work.document.save() == ["clip.paint (which runs read instead of clip.propagate.png)"]
    document = start().document
    assert [item["name"] for item in document.of_kind("paint").values()] == ["clip.propagate", "logo"]
    document.edit([Change(key, item, None) for key, item in document.of_kind("paint").items()])
    document.save()
    assert not start().document.of_kind("paint")
    assert drawn.read_bytes() == png(7)


def test_unsaved_work_in_another_range_is_announced_until_it_is_saved(start, tmp_path):
    video = Video("clip", entry=only_entry(tmp_path / "clip"))
    part = Work(video, replace(META, start=10, frames=3), Kept(["part"]))
    part.document.edit([Change("point:a", None, new_item(part, "point", "a", 1) | {"view": {"colour": "red"}})])
    assert start().unsaved_elsewhere() == [
        "Frames 10 to 12 have unsaved work. To see it, open the video with --start 10 --max-frames 3."
    ]
    assert not part.unsaved_elsewhere()
    other = replace(video, entry=replace(video.entry, path=tmp_path / "other"))
    assert not Work(other, META, Kept(["other"])).unsaved_elsewhere()
    part.document.save()
    assert not start().unsaved_elsewhere()
