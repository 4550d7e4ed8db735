"""No training reads the scored clips, every bundled file has a card, and the data is found."""

from pathlib import Path

from benchmarks.common import data_folder
from everypoint.data.assets.cli import BUNDLED
from tests.shared import ROOT
from training import records


def test_no_training_reads_the_scored_clips():
    files = {file for path in (ROOT / "training").glob("*.py") for file in records.code_files(f"training.{path.stem}")}
    assert ROOT / "training/sources.py" in files
    assert [file for file in files if file.is_relative_to(ROOT / "benchmarks")] == []


def test_every_bundled_file_is_listed_and_has_a_card():
    package, cards = ROOT / "everypoint", (ROOT / "docs/weights.md").read_text("utf-8")
    files = [*package.rglob("*.safetensors"), *package.rglob("weights.json")]
    assert {path.relative_to(package).as_posix() for path in files} == set(BUNDLED)
    assert [name for name in BUNDLED if name not in cards] == []


def test_data_is_named_or_beside_the_checkout_or_built_once_in_the_cache(tmp_path, monkeypatch):
    monkeypatch.setattr(data_folder, "CHECKOUT", tmp_path / "checkout")
    monkeypatch.setattr("subprocess.run", lambda command, check: Path(command[-1], "data").mkdir(parents=True))
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    monkeypatch.delenv("EVERYPOINT_SHARED", raising=False)
    for _ in range(2):
        data_folder.provide_data()
    assert list(data_folder.shared_folder().iterdir()) == [tmp_path / "cache/benchmarks/data"]
    (tmp_path / "shared/data").mkdir(parents=True)
    assert data_folder.shared_folder() == tmp_path / "shared"
    monkeypatch.setenv("EVERYPOINT_SHARED", str(tmp_path / "named"))
    assert data_folder.shared_folder() == tmp_path / "named"
