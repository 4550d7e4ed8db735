"""Nothing that writes under a name of the user's choice destroys a file that everypoint has not written."""

from pathlib import Path

import numpy as np
import pytest

import everypoint
from everypoint.__main__ import main
from everypoint.errors import InputError
from tests.unit.trackers.live.scenes import sliding


@pytest.fixture(scope="module")
def tracks():
    return everypoint.track(np.array(sliding(4, 0.5)), [(0, 30, 20)], preset="draft")


WRITERS = {
    "out.csv": lambda tracks, path, **options: tracks.export("csv", path, **options),
    "out.slp": lambda tracks, path, **options: tracks.export("sleap", path, **options),
    "measures.csv": lambda tracks, path, **options: tracks.export("measures", path, **options),
    "speeds.csv": lambda tracks, path, **options: tracks.measure().save(path, **options),
    "out.npz": lambda tracks, path, **options: tracks.save(path, **options),
    "out.mp4": lambda tracks, path, **options: tracks.draw(path, **options),
}


@pytest.mark.slow_repeats
@pytest.mark.parametrize("name", WRITERS)
def test_only_our_own_unchanged_file_is_replaced(name, tracks, tmp_path):
    write, path = WRITERS[name], tmp_path / name
    write(tracks, path)
    write(tracks, path)
    path.write_bytes(edited := path.read_bytes() + b"a note")
    with pytest.raises(InputError, match="already exists.*overwrite=True"):
        write(tracks, path)
    assert path.read_bytes() == edited
    write(tracks, path, overwrite=True)
    assert path.read_bytes() != edited
    assert [copy.read_bytes() for copy in tmp_path.glob("*.before*")] == [edited]


@pytest.mark.slow
def test_geometry_spares_a_users_depth(tmp_path):
    geometry = everypoint.reconstruct(np.array(sliding(4, 0.5)))
    (tmp_path / "depth.npy").write_bytes(b"measured")
    with pytest.raises(InputError, match="depth.npy already exists"):
        geometry.save(tmp_path)
    assert [path.name for path in tmp_path.iterdir()] == ["depth.npy"]
    geometry.save(tmp_path, overwrite=True)
    geometry.save(tmp_path)
    assert [copy.read_bytes() for copy in tmp_path.glob("*.before*")] == [b"measured"]
    assert everypoint.load_geometry(tmp_path).depth.shape == geometry.depth.shape


def test_the_command_does_the_same(tracks, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    tracks.save("tracks.npz")
    Path("out.csv").write_text("mine")
    command = ["export", "tracks.npz", "out.csv", "--format", "csv"]
    assert [main(command), main([*command, "--overwrite"]), main(command)] == [1, 0, 0]
    assert Path("out.csv.before").read_text() == "mine"
    assert main(["export", "tracks.npz", "tracks.npz", "--format", "csv"]) == 1


def test_save_writes_no_npz_under_the_name_of_a_table(tracks, tmp_path):
    with pytest.raises(InputError, match="use export"):
        tracks.save(tmp_path / "tracks.csv")


@pytest.mark.slow_repeats
@pytest.mark.parametrize("name", ["workflow/Snakefile", "workflow/snakefile", "Snakefile"])
def test_init_hides_no_workflow(name, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("workflow").mkdir()
    Path(name).write_text("rule mine:\n")
    assert main(["init"]) == 1
    assert f"another Snakefile, {name}" in capsys.readouterr().err
    assert [path.as_posix() for path in Path().rglob("*") if path.is_file()] == [name]
