"""Save changes only the bytes of the cells that an edit concerns, whatever range is open."""

import csv
import random
import re
from collections import defaultdict
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.table import Sheet
from everypoint.data.video.sources.discover import only_entry
from everypoint.errors import InputError
from everypoint.interfaces.viewer.document.document import Document
from everypoint.interfaces.viewer.document.items import Change, Item
from everypoint.interfaces.viewer.kept import Kept
from everypoint.interfaces.viewer.videos import Video
from everypoint.interfaces.viewer.work import Work
from tests.unit.interfaces.viewer import made
from tests.unit.interfaces.viewer.drawn_tables import DrawnTable, Line

META = VideoMeta("clip", "", "", 25.0, made.FRAMES, made.HEIGHT, made.WIDTH, made.HEIGHT, made.WIDTH)
Opener = Callable[..., Document]


@pytest.fixture
def table(tmp_path: Path) -> Path:
    return tmp_path / "clip.queries.csv"


@pytest.fixture
def opened(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Opener:
    """Opens a range of the video as a new process does."""
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    monkeypatch.setattr("os.fsync", lambda _: None)
    video = made.make_video(tmp_path / "clip")
    return lambda **part: Work(Video("clip", entry=only_entry(video)), replace(META, **part), Kept(["clip"])).document


def rows_in(table: Path) -> list[dict[str, str]]:
    return list(csv.DictReader(table.read_text().splitlines())) if table.exists() else []


def change(document: Document, key: str, **fields: object) -> None:
    """Edit a point as the page does, or without fields remove it. The lines that lead to it follow."""
    items = document.of_kind("point")
    after = {name: value for name, value in (items[key] | fields).items() if value} if fields else None
    changes, old = [Change(key, items[key], after)], items[key]["name"]
    for other, item in items.items():
        if old in item.get("lines", ()) and other != key:
            lines = [end if end != old else after and after["name"] for end in item["lines"]]
            changes.append(Change(other, item, item | {"lines": list(filter(None, lines))}))
    document.edit(changes)


class Session:
    """Random edits of the labels in some ``frames``. It knows which cells of the table they may have changed."""

    def __init__(self, document: Document, path: Path, table: DrawnTable, frames: range, seed: int) -> None:
        self.document, self.path, self.table, self.frames, self.draw = (
            document,
            path,
            table,
            frames,
            random.Random(seed),
        )
        self.rows = [line for line in table.lines if isinstance(line, Line) and line.point]
        self.edited: dict[int, set[str]] = defaultdict(set)  # the titles of the cells, by the id of their row
        self.deletable: set[int] = set()
        self.needed: set[str] = set()  # the columns that may have been added
        self.files: list[bytes | None] = []

    def allow(self, key: str, titles: set[str], frame: int | None = None) -> None:
        for row in self.rows:
            if key == f"point:{row.point}" and (frame is None or frame in row.frames):
                self.edited[id(row)] |= titles
                self.deletable |= {id(row)} if "x" in titles else set()

    def edit(self) -> None:
        items, draw = self.document.of_kind("point"), self.draw
        key = draw.choice(list(items))
        kind = draw.choice(["name", "group", "colour", "lines", "remove", "place", "place", "occlude", "unlabel"])
        if kind in ("name", "group", "remove", "lines"):
            for other in (f"point:p{n}" for n in range(5)):
                self.allow(other, {"line_to"})
        if kind in ("place", "occlude", "unlabel"):
            self.label(key, items[key], kind)
        elif kind == "remove" and len(items) > 1:
            self.allow(key, {"x"})
            change(self.document, key)
        elif kind != "remove":
            name, others = f"n{draw.getrandbits(30)}", [item["name"] for other, item in items.items() if other != key]
            fields, titles = {
                "name": ({"name": name}, {"id"}),
                "group": ({"name": f"rat/{name}", "group": "rat"}, {"id", "group"}),
                "colour": ({"colour": f"#{draw.getrandbits(24):06x}"}, {"colour"}),
                "lines": ({"lines": draw.sample(others, min(len(others), draw.randrange(3)))}, {"line_to"}),
            }[kind]
            self.allow(key, titles)
            self.needed |= titles
            change(self.document, key, **fields)

    def label(self, key: str, item: Item, kind: str) -> None:
        t, (query, *others) = self.draw.choice(self.frames), item["places"]
        new = {"t": t, "x": self.draw.randrange(16, 320) / 8, "y": 5, "visible": True}
        places = [query, *(place for place in others if place["t"] != t)]
        if kind == "place":
            places = [new, *others] if t == query["t"] else [*places, new]
        elif kind == "occlude" and t != query["t"]:
            places.append({"t": t, "x": None, "y": None, "visible": False, "until": t + self.draw.randrange(3)})
            self.needed |= {"visible", "until"}
        self.allow(key, self.table.labelling, t)
        if kind == "unlabel":  # a deleted row hands its role to another
            self.allow(key, {"line_to", "group", "colour"})
        change(self.document, key, places=places)

    def undo(self) -> None:
        self.document.undo()

    def redo(self) -> None:
        self.document.redo()

    def save(self) -> None:
        items = self.document.of_kind("point")
        self.document.save()
        assert not self.document.unsaved()
        assert {key: summary(item) for key, item in self.document.of_kind("point").items()} == {
            key: summary(item) for key, item in items.items()
        }
        assert not self.path.with_suffix(".edited.csv").exists()
        self.files.append(self.path.read_bytes())
        self.check_bytes(self.table.text_of(self.path.read_bytes()))

    def check_bytes(self, text: str) -> None:
        """All lines are there in their order, with the same bytes outside the edited cells."""
        added = Sheet(self.path).points().header[len(self.table.titles) :]
        assert set(added) <= self.needed
        position = 0
        for line in self.table.lines:
            pattern = re.compile(self.table.pattern(line, self.edited[id(line)], len(added)))
            if id(line) in self.deletable:  # or moved behind the query
                note = re.search(r"\d-\d", line.cells["note"])[0]
                assert pattern.search(text) or note not in text, line
            else:
                found = pattern.search(text, position)
                assert found, line
                position = found.end()


def summary(item: Item) -> tuple[object, ...]:
    places = sorted(item["places"], key=lambda place: place["t"])
    return item["name"], item["places"][0], places, item.get("group"), item.get("colour"), set(item.get("lines", ()))


@pytest.mark.slow_repeats
@pytest.mark.parametrize("seed", range(10))
def test_random_edits_change_no_other_byte_and_a_range_gives_the_same_file(
    opened: Opener, table: Path, seed: int
) -> None:
    draw = random.Random(seed)
    drawn = DrawnTable(draw)
    frames = range(draw.randrange(6), made.FRAMES, draw.choice([1, 1, 2]))[: draw.randrange(3, 9)]
    actions = [*draw.choices(["edit", "undo", "redo", "save"], [6, 2, 1, 2], k=20), "save"]
    files = []
    for part in ({}, {"start": frames.start, "stride": frames.step, "frames": len(frames)}):
        table.write_bytes(drawn.data())
        session = Session(opened(**part), table, drawn, frames, seed)
        for action in [*actions, *["undo"] * len(actions), "save"]:
            getattr(session, action)()
        files.append(session.files)
    assert files[0] == files[1]
    assert files[0][-1] == drawn.data()


@pytest.mark.slow_repeats
@pytest.mark.parametrize("seed", range(8))
def test_a_new_name_changes_exactly_its_own_bytes(opened: Opener, table: Path, seed: int) -> None:
    drawn = DrawnTable(random.Random(100 + seed))
    table.write_bytes(drawn.data())
    document = opened(start=5, frames=3)
    change(document, "point:p2", name="Öhr")
    assert document.save() == [table.name]
    for row in (line for line in drawn.lines if isinstance(line, Line) and line.point):
        row.cells = {title: cell.replace("p2", "Öhr") for title, cell in row.cells.items()}
    assert table.read_bytes() == drawn.data()


NOSE = "t,x,y,id,visible,group,line_to,note\n1,5.50,6,nose,1,m,tail,a\n2,7,8,tail,1,m,,b\n9,9,9,nose,1,m,tail,c\n"


def test_saving_after_an_undo_brings_a_removed_point_back_with_all_its_rows(opened: Opener, table: Path) -> None:
    table.write_text(NOSE)
    document = opened(start=8, frames=4)
    change(document, "point:nose")
    assert "clip.queries.csv.before" in document.save()[0]
    assert [row["id"] for row in rows_in(table)] == ["tail"]
    assert table.with_suffix(".csv.before").read_text() == NOSE
    document.undo()
    document.save()
    assert table.read_text() == NOSE


def test_two_points_can_swap_their_names(opened: Opener, table: Path) -> None:
    table.write_text(NOSE)
    document = opened()
    for key, name in (("nose", "x"), ("tail", "nose"), ("nose", "tail")):
        change(document, f"point:{key}", name=name)
    opened().save()  # from the recovered work
    assert table.read_text() == NOSE.replace("nose", "x").replace("tail", "nose").replace(",x,1", ",tail,1")


def test_a_change_in_a_text_editor_between_two_saves_stays(opened: Opener, table: Path) -> None:
    table.write_text(NOSE)
    document = opened()
    change(document, "point:nose", name="snout")
    document.save()
    table.write_text(table.read_text().replace(",b\n", ",typed\n"))
    document.undo()
    document.save()
    assert table.read_text() == NOSE.replace(",b\n", ",typed\n")


def test_a_table_that_cannot_be_edited_stays_and_its_notes_are_saved_beside_it(opened: Opener, table: Path) -> None:
    table.write_text(text := "t,x (mm),y (mm),id,note\n0,5,6,nose,first\n2,7,8,nose,second\n")
    document = opened(pixel_size=[0.5, 0.5], unit="mm")
    for name in ("snout", "tip"):
        change(document, "point:nose", name=name)
        assert document.save()[0].startswith("clip.queries.edited.csv")
        expected = f"t,x,y,id,visible,note\n0,10,12,{name},1,first\n2,14,16,{name},1,second\n"
        assert table.with_suffix(".edited.csv").read_text() == expected
    assert opened().of_kind("point") == {"point:tip": document.of_kind("point")["point:nose"]}
    change(document, "point:nose")
    with pytest.raises(InputError, match="those of clip.queries.csv would be read again"):
        document.save()
    assert table.read_text() == text


def test_unsaved_work_whose_points_count_the_frames_in_use_comes_back(opened: Opener, table: Path) -> None:
    """As earlier releases stored it: a corrected point, and one that continues a point of other frames."""
    table.write_text(NOSE)
    change(opened(start=8, frames=4), "point:nose", name="any")
    (file,) = table.parent.glob("cache/unsaved/*/changes.json")
    nose = {"kind": "point", "name": "nose", "group": "m", "places": [{"t": 1, "x": 9, "y": 9, "visible": True}]}
    place = {"t": 2, "x": 3, "y": 4, "visible": True}
    tip = {"kind": "point", "name": "tip", "group": "m", "places": [place], "view": {"continues": "tail"}}
    changes = [[nose, nose | {"places": [*nose["places"], place]}], [None, tip]]
    atomic.write_json(file, {"changes": changes, "migrated": False})
    opened(start=8, frames=4).save()
    labels = [(row["t"], row["id"], row["note"]) for row in rows_in(table)]
    assert labels == [("1", "nose", "a"), ("2", "tip", "b"), ("10", "tip", ""), ("9", "nose", "c"), ("10", "nose", "")]


def test_unsaved_work_follows_a_point_that_another_range_has_renamed(opened: Opener, table: Path) -> None:
    table.write_text(NOSE)
    first = opened(frames=4)
    places = [*first.of_kind("point")["point:nose"]["places"], {"t": 3, "x": 1, "y": 2, "visible": True}]
    change(first, "point:nose", places=places)
    change(later := opened(start=8, frames=4), "point:nose", name="snout")
    later.save()
    opened(frames=4).save()
    assert [row["t"] + row["id"] for row in rows_in(table)] == ["1snout", "2tail", "9snout", "3snout"]


@pytest.mark.parametrize("name", ["tip", "tip|end"])
def test_a_rename_keeps_the_other_ends_of_a_line(opened: Opener, table: Path, name: str) -> None:
    text = "t,x,y,id,group,line_to\n1,5,6,m/nose,m,tail|paw| ear\n2,7,8,tail,m,\n2,9,9,m/ear,m,\n"
    table.write_text(text)
    change(document := opened(), "point:tail", name=name)
    document.save()
    assert table.read_text() == text.replace("tail", name)
    assert opened().of_kind("point")["point:m/nose"]["lines"] == [name, "m/ear"]


def test_measures_keep_their_comments_their_link_and_their_mode(opened: Opener, tmp_path: Path) -> None:
    text = "# by hand\r\ncapture_fps: 240 # slow\r\ndistances:\r\n- [a, b]\r\n# the knee\r\nangles: [[a, b, c]]\r\n"
    (shared := tmp_path / "shared.yaml").write_bytes(text.encode())
    shared.chmod(0o660)
    (tmp_path / "clip.measure.yaml").symlink_to(shared)
    document = opened()
    ((key, item),) = document.of_kind("measure").items()
    document.edit([Change(key, item, item | {"options": {"capture_fps": 120, "distances": [["a", "b"], ["1", "c"]]}})])
    assert document.save() == ["clip.measure.yaml"]
    expected = "# by hand\r\ncapture_fps: 120.0 # slow\r\ndistances: [[a, b], ['1', c]]\r\n# the knee\r\n"
    assert (shared.read_bytes().decode(), shared.stat().st_mode & 0o777) == (expected, 0o660)
