"""``everypoint import`` merges labels into the table beside a video, and loses nothing that a person has done."""

import shutil
from pathlib import Path

import pytest

from everypoint.__main__ import main
from everypoint.base.artifacts.points import Role
from everypoint.data.points.queries_csv import Place, places_of
from everypoint.data.points.reading import read_labels
from everypoint.data.points.saving import write_tracks
from tests.unit.data.points.test_formats import META
from tests.unit.interfaces.viewer import made

TABLE = Path("clip.queries.csv")


@pytest.fixture(autouse=True)
def video(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    made.make_video(tmp_path / "clip")


def imported(text, *flags, name="labels.csv"):
    """The x of each point by frame, after an import."""
    Path(name).write_text(text)
    assert main(["import", name, "--video", "clip", "--no-run", *flags]) == 0
    return {name: {of.t: of.x for of in own} for name, own in places_of(read_labels(TABLE, META)).items()}


def nose(**xs):
    return "t,x,y,id\n" + "".join(f"{t[1:]},{x},20,nose\n" for t, x in xs.items())


def edit(**xs):
    write_tracks(TABLE, META, {"nose": [Place(int(t[1:]), x, 20) for t, x in xs.items()]})


def test_added_moved_and_deleted_rows_stay():
    imported(nose(t0=10, t2=12, t8=18))
    edit(t0=10, t2=30, t5=15)
    assert imported(nose(t0=10, t2=12, t4=14, t8=18)) == {"nose": {0: 10, 2: 30, 4: 14, 5: 15}}
    assert not list(Path().glob("*.before"))


def test_imported_rows_follow_their_file():
    imported(nose(t0=10.1, t2=12, t8=18))
    before = TABLE.read_text()
    assert imported(nose(t0=11, t2=12)) == {"nose": {0: 11, 2: 12}}
    assert Path("clip.queries.csv.before").read_text() == before
    assert imported(nose(t5=15), name="other.csv") == {"nose": {0: 11, 2: 12, 5: 15}}
    assert imported("t,x,y,id\n0,5,5,ear\n") == {"nose": {0: 11, 2: 12, 5: 15}, "ear": {0: 5}}


def test_a_conflict_is_named_and_decided_by_overwrite(caplog, capsys):
    edit(t0=30)
    assert imported(nose(t0=10, t2=12)) == {"nose": {0: 30, 2: 12}}
    assert "keeps its own rows for nose in frame 0; --overwrite" in caplog.text + capsys.readouterr().err
    assert imported(nose(t0=10, t2=12), "--overwrite") == {"nose": {0: 10, 2: 12}}
    assert "0,30,20,nose" in Path("clip.queries.csv.before").read_text()


def test_a_moved_project_knows_its_imported_rows(tmp_path, tmp_path_factory, monkeypatch):
    imported(nose(t0=10, t2=12))
    monkeypatch.chdir(shutil.copytree(tmp_path, tmp_path_factory.mktemp("moved") / "project"))
    assert imported(nose(t0=10)) == {"nose": {0: 10}}


def test_a_deleted_point_returns_only_on_request(caplog, capsys):
    imported(text := nose(t0=10, t2=12) + "0,5,5,ear\n")
    edit()
    assert imported(text) == {"ear": {0: 5}}
    assert "nose was deleted here" in caplog.text + capsys.readouterr().err
    assert imported(text, "--overwrite") == {"ear": {0: 5}, "nose": {0: 10, 2: 12}}


def test_a_row_that_returns_to_its_file_returns_to_the_table():
    first = imported(nose(t0=10, t2=12))
    imported(nose(t0=10))
    assert imported(nose(t0=10, t2=12)) == first


def test_a_deleted_table_is_written_again():
    first = imported(nose(t0=10, t2=12))
    TABLE.unlink()
    assert imported(nose(t0=10, t2=12)) == first


def test_a_second_animal_neither_doubles_nor_replaces_the_first():
    head = "scorer,,,a,a,a,a\nindividuals,,,one,one,two,two\nbodyparts,,,nose,nose,nose,nose\ncoords,,,x,y,x,y\n"
    row = "labeled-data,clip,img000.png,"
    assert imported(f"{head}{row}10,20,,\n") == {"nose": {0: 10.5}}
    write_tracks(TABLE, META, {"nose": [Place(0, 10.5, 20.5), Place(3, 13, 20)]}, {"nose": Role("one", (), "#ff8800")})
    both = {"nose": {0: 10.5, 3: 13}, "two/nose": {0: 30.5}}
    assert imported(f"{head}{row},,30,20\n", name="day2.csv") == both
    assert imported(f"{head}{row}10,20,30,20\n") == both
    assert read_labels(TABLE, META).roles == {"nose": Role("one", (), "#ff8800"), "two/nose": Role("two")}


def test_a_renamed_point_leaves_no_twin():
    imported(nose(t0=10))
    assert imported(nose(t0=10).replace("nose", "snout")) == {"snout": {0: 10}}
