"""The visible files of a data set name no folder of its author."""

import sys
from pathlib import Path

import pyarrow.parquet as pq
import pytest

import everypoint
from everypoint.dataset.public_paths import without_folders
from tests.unit.pipeline.shards.in_process import run_shards
from tests.workflow.conftest import add_scene

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(("videos", "public"), [("videos", "../videos/wall"), ("../raw", "wall")])
def test_no_visible_file_names_a_folder_above_the_project(tmp_path, monkeypatch, videos, public):
    (project := tmp_path / "alice" / "project").mkdir(parents=True)
    monkeypatch.chdir(project)
    add_scene(folder := (project / videos).resolve(), "wall", frames=3, truth=False)
    (folder / "broken.mp4").write_bytes(b"no video")
    run_shards({"videos": str(folder), "methods": ["draft"], "shards": {"size": 2}, "queries": {"grid": 2}}, [])
    for path in (path for path in Path("results").rglob("*") if path.is_file() and "/." not in path.as_posix()):
        text = str(pq.read_table(path).to_pydict()) if path.suffix == ".parquet" else path.read_text("latin-1")
        assert "alice" not in text, path
        assert "/raw" not in text, path
    assert public in pq.read_table("results/clips/draft/00000.parquet")["source"].to_pylist()
    monkeypatch.chdir(tmp_path)
    dataset = everypoint.open_dataset(project / "results", frames=True)
    assert dataset.table["source"].to_pylist() == [str(folder / "wall")]
    assert len(dataset["wall"].frames) == 3


@pytest.mark.skipif(sys.platform == "win32", reason="POSIX paths")
def test_a_source_folder_whose_name_recurs_in_the_working_directory_leaks_nothing(tmp_path, monkeypatch):
    (project := tmp_path / "alice" / "data" / "project").mkdir(parents=True)
    monkeypatch.chdir(project)
    message = f"cannot copy '/data/a.mp4' to {project}/results/data/x"
    assert without_folders(message, "/data/a.mp4") == "cannot copy 'a.mp4' to results/data/x"
