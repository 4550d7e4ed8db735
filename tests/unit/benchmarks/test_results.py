"""``make results`` repeats only what a change concerns, and the manual shows its files."""

import json
import shutil
import subprocess

import pytest

from benchmarks.accuracy.clips import SOURCES, write_clips
from benchmarks.accuracy.scores import SCORES
from benchmarks.common.runs import ROOT
from benchmarks.workflow import jobs, plot, probes, tables, tracking
from benchmarks.workflow.plan import Part, Plan
from benchmarks.workflow.records import RESULTS, read_rows, write_rows
from benchmarks.workflow.suites import Catalogue, Tracker, catalogue
from everypoint.errors import ConfigError


@pytest.mark.parametrize("page", tables.PAGES, ids=lambda page: page.name)
def test_every_table_shows_its_file(page):
    text = page.read_text("utf-8")
    assert tables.filled(text) == text, "run make results"
    assert len(tables.BLOCK.findall(text)) == text.count("<!-- table") > 0


def test_the_plot_shows_its_file():
    assert plot.is_current(), "run make results"


def test_every_measurement_is_shown_and_every_row_has_its_origin():
    shown = {name for page in tables.PAGES for name in tables.BLOCK.findall(page.read_text("utf-8"))}
    assert shown >= set(tables.definitions())
    shown |= {column.suite for table in tables.definitions().values() for column in table.columns}
    listed = {*catalogue().measurements, *catalogue().unrepeatable}
    assert shown >= listed
    for path in RESULTS.glob("*.csv"):
        assert path.name.partition(".")[0] in listed
        for row in read_rows(path):
            assert row.get("source") or (row["version"] and row["commit"] and row["processor"]), path.name
            assert row.get("source") or row["libraries"], path.name


def test_the_list_names_only_what_exists():
    listed = catalogue()
    for suite in (*listed.suites.values(), *listed.gate, *listed.probes):
        assert set(suite.scores) <= set(SCORES)
        assert {clips.source for clips in suite.clips} <= set(SOURCES)
    for script in listed.scripts.values():
        assert (RESULTS.parent / script.command.split()[0]).is_file()
    assert {name for of in listed.measurements.values() for name in of.trackers} <= set(listed.trackers)


def test_a_table_pools_counts_and_names_the_version_of_each_line(tmp_path):
    rows = [("a", "x", 1, 1, "2"), ("a", "y", 0, 3, "2"), ("b", "x", 1, 2, "1")]
    names, origin = ("tracker", "clip", "hits", "tries", "version"), {"commit": "c", "processor": "p", "libraries": "l"}
    write_rows(tmp_path / "s.csv", [dict(zip(names, row)) | origin for row in rows])
    columns = [{"title": "mean"}, {"title": "pooled", "per": "tries", "times": 100}, {"title": "y", "clips": ["y"]}]
    table = tables.Table(suite="s", columns=[column | {"value": "hits"} for column in columns])
    lines = tables.of_trackers(table, tmp_path).splitlines()
    assert lines[2:4] == ["| `a` | 0.5 | 25.0 | 0.0 | 2 |", "| `b` | 1.0 | 50.0 |  | 1 |"]


@pytest.fixture
def copied(tmp_path):
    """The probes of a copy of the package, with the records of two trackers."""
    shutil.copytree(ROOT / "everypoint", tmp_path / "everypoint")
    listed = catalogue().model_copy(update={"probes": catalogue().probes[:1]})
    made = probes.Probes(listed, tmp_path / "records", tmp_path / "store", tmp_path)
    for name in ("chain", "lucas-kanade"):
        made.save(name)
    return made


def edit(path, old, new):
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


@pytest.mark.slow
def test_a_version_changes_with_the_tracks_and_not_with_the_code(copied):
    def versions():
        return [copied.current(name).version for name in ("chain", "lucas-kanade")]

    before = versions()
    edit(copied.checkout / "everypoint/trackers/chain.py", "chain_tracks", "renamed_function")
    assert versions() == before
    edit(copied.checkout / "everypoint/presets/chain.yaml", "tracker: chain", "tracker: chain\ncycle_threshold: 0.2")
    assert [now == then for now, then in zip(versions(), before)] == [False, True]


@pytest.mark.slow
def test_on_another_processor_the_recorded_commit_is_compared(copied, monkeypatch):
    def git(*words):
        identity = "-c", "user.name=test", "-c", "user.email=test@example.org"
        return subprocess.run(["git", *identity, *words], cwd=copied.checkout, capture_output=True, check=True).stdout

    record = json.loads((copied.records / "chain.json").read_text())
    elsewhere = {"version": "elsewhere", "tracks": "elsewhere", "processor": "another"}
    (copied.records / "chain.json").write_text(json.dumps(record | elsewhere))
    git("init"), git("add", "records", "*.py", "*.yaml", "*.json", "*.safetensors"), git("commit", "-m", "Measure")
    monkeypatch.setattr(probes, "git", git), monkeypatch.setattr(tracking, "git", git)
    edit(copied.checkout / "everypoint/trackers/chain.py", "chain_tracks", "renamed_function")
    assert copied.current("chain").version == "elsewhere"
    edit(copied.checkout / "everypoint/presets/chain.yaml", "tracker: chain", "tracker: chain\ncycle_threshold: 0.2")
    assert copied.current("chain").version != "elsewhere"


@pytest.fixture
def plan(tmp_path):
    suite = {"clips": [{"source": "scene", "names": ["two_planes"], "frames": 4}], "trackers": ["lk", "gone"]}
    trackers = dict.fromkeys(suite["trackers"], Tracker(preset="lucas-kanade"))
    return Plan(Catalogue(trackers=trackers, suites={"small": suite}), tmp_path / "results", tmp_path / "store")


@pytest.mark.slow
def test_stored_tracks_give_the_same_file_and_other_rows_stay(plan):
    part, suite, file = Part("small", "lk"), plan.catalogue.suites["small"], plan.results / "small.csv"
    write_rows(file, [{"tracker": name, "clip": "two_planes", "aj": "1"} for name in ("lk", "gone", "unlisted")])
    assert plan.outdated() == [part, Part("small", "gone")]
    write_clips(suite.clips, plan.clips_folder(suite))
    tracking.track(plan.clips_folder(suite), plan.tracks_folder(part), plan.catalogue.trackers["lk"])
    contents = []
    for _ in range(2):
        jobs.score(plan, part)
        plan.collect([part])
        contents.append(file.read_bytes())
        assert plan.outdated() == [Part("small", "gone")]
        file.write_text(file.read_text().replace(plan.digest(part), "outdated"))
    assert contents[0] == contents[1]
    assert [(row["tracker"], float(row["aj"]) > 50) for row in read_rows(file)] == [("lk", True), ("gone", False)]


def test_an_unknown_name_is_refused(plan):
    with pytest.raises(ConfigError, match="has no smal"):
        plan.outdated(["smal"])
