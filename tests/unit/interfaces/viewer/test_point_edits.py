"""Save changes only the cells that an edit concerns, whatever range is open."""

import csv
import itertools
import random
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.reading import read_labels
from everypoint.data.video.sources.discover import only_entry
from everypoint.interfaces.viewer.document.document import Document
from everypoint.interfaces.viewer.document.items import Change, Item
from everypoint.interfaces.viewer.kept import Kept
from everypoint.interfaces.viewer.videos import Video
from everypoint.interfaces.viewer.work import Work
from tests.unit.interfaces.viewer import made

META = VideoMeta("clip", "", "", 25.0, made.FRAMES, made.HEIGHT, made.WIDTH, made.HEIGHT, made.WIDTH)
HEADER = ["note", "t", "x", "y", "id", "visible", "until", "group", "line_to", "colour", "score"]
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


def random_table(table: Path, draw: random.Random) -> None:
    """Five points whose rows alternate, with numbers and roles as people write them."""
    rows, notes = [], itertools.count()
    for n in range(5):
        group, line = draw.choice(["", "mouse"]), draw.choice(["", f"p{(n + 1) % 5}"])
        for k, t in enumerate(frames := sorted(draw.sample(range(made.FRAMES), 4))):
            place = f"{draw.uniform(2, 40):.2f}0", f"{draw.randrange(2, 40)}.0", f"p{n}", draw.choice(["", "true"]), ""
            if k == 2 and draw.random() < 0.5:
                place = "", "", f"p{n}", "no", str(frames[3] - 1)
            rows.append([f"note, {next(notes)}", str(t), *place, group * (k < 2), line * (k == 1), "", "0.50"])
    with table.open("w", newline="") as file:
        csv.writer(file).writerows([HEADER, *sorted(rows, key=lambda row: int(row[1]))])


class Session:
    """Random edits of one range. ``concerned`` has the note and the column of each cell that one may have changed."""

    def __init__(self, opened: Opener, table: Path, draw: random.Random) -> None:
        start, stride = draw.randrange(6), draw.choice([1, 1, 2])
        self.used = range(start, made.FRAMES, stride)[: draw.randrange(3, 9)]
        self.table, self.draw, self.rows = table, draw, rows_in(table)
        self.document = opened(start=start, stride=stride, frames=len(self.used))
        self.first = self.document.of_kind("point")
        self.roles = read_labels(table, META).roles
        self.concerned: set[tuple[str, str]] = set()

    def concern(self, key: str, *columns: str, frames: range = range(made.FRAMES)) -> None:
        name = self.first[key]["name"]
        for row in self.rows:
            covered = range(int(row["t"]), int(row["until"] or row["t"]) + 1)
            if row["id"] == name and set(covered) & set(frames):
                self.concerned |= {(row["note"], column) for column in columns}

    def edit(self) -> None:
        if not (items := self.document.of_kind("point")):
            return
        key, draw = self.draw.choice(list(items)), self.draw
        kind = draw.choice(["name", "group", "colour", "lines", "remove", "place", "place", "unlabel"])
        if kind in ("name", "group", "remove", "lines"):
            self.concerned |= {(row["note"], "line_to") for row in self.rows if self.leads_to(row, key)}
            self.concern(key, "line_to")
        if kind in ("place", "unlabel"):
            self.label(key, items[key], is_removal=kind == "unlabel")
        elif kind == "remove":
            change(self.document, key)
        else:
            name, others = f"n{draw.getrandbits(30)}", [item["name"] for other, item in items.items() if other != key]
            fields = {
                "name": {"name": name},
                "group": {"name": f"rat/{name}", "group": "rat"},
                "colour": {"colour": f"#{draw.getrandbits(24):06x}"},
                "lines": {"lines": draw.sample(others, min(len(others), draw.randrange(3)))},
            }
            self.concern(key, kind)
            change(self.document, key, **fields[kind])

    def leads_to(self, row: dict[str, str], key: str) -> bool:
        return row["id"] in self.roles and self.first[key]["name"] in self.roles[row["id"]].lines

    def label(self, key: str, item: Item, *, is_removal: bool) -> None:
        step, (query, *others) = self.draw.randrange(len(self.used)), item["places"]
        new = {"t": step, "x": self.draw.randrange(2, 40), "y": 5, "visible": True}
        places = [query, *(place for place in others if place["t"] != step)]
        if not is_removal:
            places = [new, *others] if step == query["t"] else [*places, new]
        self.concern(key, "x", "y", "visible", "until", "t", frames=self.used[step : step + 1])
        if places[:-1] != item["places"] and step != query["t"]:  # a deleted row hands its role to another
            self.concern(key, "line_to", "group", "colour")
        change(self.document, key, places=places)

    def undo(self) -> None:
        self.document.undo()

    def redo(self) -> None:
        self.document.redo()

    def save(self) -> None:
        items = self.document.of_kind("point")
        self.document.save()
        assert not self.document.unsaved()
        assert self.document.of_kind("point").keys() == items.keys()
        for key, item in self.document.of_kind("point").items():
            assert summary(item) == summary(items[key])
        names = {item["name"]: items.get(key, {}).get("name") for key, item in self.first.items()}
        saved = {}
        for row in rows_in(self.table):
            saved.setdefault(row["note"], row)
        for row in filter(lambda row: row["note"], self.rows):
            if (name := names.get(row["id"], row["id"])) is None:
                assert row["note"] not in saved
            elif row["note"] in saved or (row["note"], "t") not in self.concerned:
                kept = [column for column in HEADER if (row["note"], column) not in self.concerned]
                assert [saved[row["note"]][column] for column in kept] == [(row | {"id": name})[c] for c in kept]
        self.check_roles(names)

    def check_roles(self, names: dict[str, str | None]) -> None:
        """Points and lines that the range does not show have their former roles, under the present names."""
        roles = read_labels(self.table, META).roles if self.table.exists() else {}
        for old, role in self.roles.items():
            if name := names.get(old, old):
                hidden = {names.get(end, end) for end in role.lines if old not in names or end not in names} - {None}
                assert hidden <= set(roles[name].lines if name in roles else ())
                assert old in names or not role.group or roles[name].group == role.group


def summary(item: Item) -> tuple[object, ...]:
    return item["name"], item["places"], item.get("group"), item.get("colour"), set(item.get("lines", ()))


@pytest.mark.slow_repeats
@pytest.mark.parametrize("seed", range(12))
def test_random_edits_ranges_and_undos_change_no_other_cell(opened: Opener, table: Path, seed: int) -> None:
    draw = random.Random(seed)
    for _ in range(3):
        random_table(table, draw)
        session = Session(opened, table, draw)
        for action in [*draw.choices(["edit", "undo", "redo", "save"], [5, 3, 1, 3], k=25), "save"]:
            getattr(session, action)()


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


def test_undoing_the_continuation_of_a_point_keeps_its_other_frames(opened: Opener, table: Path) -> None:
    table.write_text(NOSE)
    document = opened(start=8, frames=4)
    tail = {"kind": "point", "name": "tail", "places": [{"t": 0, "x": 3, "y": 4, "visible": True}]}
    document.edit([Change("point:new", None, tail | {"group": "m"})])
    document.save()
    assert "8,3,4,tail,1,m,," in table.read_text()
    document.undo()
    document.save()
    assert table.read_text() == NOSE


def test_a_table_that_is_converted_keeps_the_users_columns(opened: Opener, table: Path) -> None:
    table.write_text("frame (from 1),x,y,id,occluded,note\n1,5,6,nose,0,first\n3,7,8,nose,1,second\n")
    document = opened()
    change(document, "point:nose", name="snout")
    document.save()
    assert table.read_text() == "t,x,y,id,visible,note\n0,5,6,snout,1,first\n2,7,8,snout,0,second\n"
