"""From a results folder to reports."""

import json
from pathlib import Path

import numpy as np
import pytest

from everypoint.applications.report.collect import collect
from everypoint.applications.report.data import Failure, StageTime
from everypoint.applications.report.software import software_used, weights_used
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.result import Result, record_path
from tests.unit.applications.report.made import meta, metrics
from tests.unit.base.artifacts.made import save_video

PRESETS = {
    "chain": {"matches": None, "logs": ["tracks.chain"]},
    "best": {"matches": "raft-0a1b2c", "logs": ["flow.raft.*", "optimize.best", "tracks.best"]},
}


def made(results: Path, video: str = "dog") -> dict[str, list[Result]]:
    files = [
        ("frames", "", "video.json"),
        ("matches", "raft-0a1b2c", "filter.json"),
        ("optimize", "best", "train.jsonl"),
    ]
    for preset in PRESETS:
        files += [("evaluate", preset, "metrics.json"), ("overlay", preset, "overlay.mp4")]
    return {video: [Result.of(f"{results}/{video}", *of[:2], "/".join(filter(None, of))) for of in files]}


@pytest.fixture
def results(tmp_path: Path) -> Path:
    folder = tmp_path / "results" / "dog"
    save_video(folder / "frames", np.zeros((8, 48, 64, 3), np.uint8), meta("dog", cuts=[3]))
    for preset in PRESETS:
        atomic.write_json(folder / f"evaluate/{preset}/metrics.json", metrics(0.5))
        atomic.write_bytes(folder / f"overlay/{preset}/overlay.mp4", b"x")
    atomic.write_json(folder / "matches/raft-0a1b2c/filter.json", {"by_gap": {"1": {"kept": 0.9}}})
    rows = "".join(json.dumps({"step": step, "loss": 1.0}) + "\n" for step in range(3))
    atomic.write_text(folder / "optimize/best/train.jsonl", rows)
    atomic.write_text(folder / "logs/flow.raft.1of2.jsonl", '{"s": 12.5, "max_rss": 900.1, "h:m:s": "0:00:12"}\n')
    atomic.write_text(folder / "logs/flow.raft.2of2.jsonl", '{"s": 7.5, "max_rss": 1000.5, "h:m:s": "0:00:07"}\n')
    atomic.write_text(folder / "logs/queries.jsonl", '{"s": 0.1, "max_rss": "NA"}\n')
    for shard in ("1of2", "2of2"):
        (folder / f"logs/flow.raft.{shard}.log").touch()
    return folder.parent


def test_everything_is_found(results: Path) -> None:
    (dog,) = collect(results, made(results), PRESETS)
    assert dog.name == "dog"
    assert dog.meta.frames == 8
    assert list(dog.results) == ["chain", "best"]
    best = dog.results["best"]
    assert best.metrics["modes"]["strided"]["average_jaccard"] == 0.5
    assert best.overlay == results / "dog/overlay/best/overlay.mp4"
    assert best.trails is None
    assert best.filter_stats["by_gap"]["1"]["kept"] == 0.9
    assert [row["step"] for row in best.train_rows] == [0, 1, 2]
    assert dog.results["chain"].filter_stats is None
    assert list(dog.stages) == [StageTime("queries", "", 0.1, None), StageTime("flow", "raft", 20.0, 1000.5)]
    assert dog.all_warnings == ["shot cut at frame 3: tracks end there"]


def test_a_damaged_file_is_a_warning_and_nothing_else(results: Path) -> None:
    atomic.write_text(results / "dog/evaluate/best/metrics.json", '{"modes": ')
    atomic.write_text(results / "dog/matches/raft-0a1b2c/filter.json", "[1")
    atomic.write_text(results / "dog/optimize/best/train.jsonl", 'oops\n{"step": 1, "loss": 2}\n')
    atomic.write_text(results / "dog/logs/flow.raft.1of2.jsonl", "not json")
    (dog,) = collect(results, made(results), PRESETS)
    assert dog.results["best"].metrics is None
    assert dog.results["chain"].metrics is not None
    assert dog.results["best"].train_rows == ()
    assert len(dog.warnings) == 3
    assert dog.stages[1] == StageTime("flow", "raft", 7.5, 1000.5)


def test_failures_reach_their_preset_or_the_video(results: Path) -> None:
    for log, rule, sentence in (
        ("dog/logs/optimize.best.log", "optimize", "Not finite."),
        ("text/logs/frames.log", "frames", "It is text."),
    ):
        atomic.write_json(record_path(results / log), {"rule": rule, "sentence": sentence, "log": ""})
    dog, text = collect(results, made(results) | made(results, "text"), PRESETS)
    assert dog.results["best"].metrics is None  # of an earlier run
    assert dog.failures == [("best", Failure("optimize", "Not finite."))]
    assert text.failures == [("", Failure("frames", "It is text."))]
    assert text.meta is None
    assert text.results == {}


def test_a_missing_file_is_a_failure_of_its_preset(results: Path) -> None:
    (results / "dog/overlay/chain/overlay.mp4").unlink()
    (dog,) = collect(results, made(results), PRESETS)
    why = "overlay/chain/overlay.mp4 was not made; the log of its stage explains why."
    assert dog.failures == [("chain", Failure("overlay", why, f"{results}/dog/logs"))]


def test_what_another_configuration_left_behind_is_not_shown(results: Path) -> None:
    for file in ("overlay/best/trails.mp4", "export/best/nuke/a.txt", "export/best/csv/tracks.csv"):
        atomic.write_bytes(results / "dog" / file, b"x")
    files = [*made(results)["dog"], Result.of(f"{results}/dog", "export", "best", "export/best/csv")]
    (dog,) = collect(results, {"dog": files}, PRESETS)
    assert (dog.results["best"].trails, dog.results["best"].exports) == (None, [results / "dog/export/best/csv"])


def test_metrics_without_modes_mean_no_ground_truth(results: Path) -> None:
    atomic.write_json(results / "dog/evaluate/best/metrics.json", {"protocol": {}, "modes": {}, "per_frame": {}})
    (dog,) = collect(results, made(results), PRESETS)
    assert dog.results["best"].metrics is None


def test_weights_with_licence_and_what_uses_them() -> None:
    used = {
        "model": [("flow", "raft-things"), ("features", "raft-things")],
        "own": [("flow", "/path/to/=mine.pth")],
        "walk": [("points", "raft-sintel")],
    }
    presets = {name: {"description": f"{name}.", "weights": weights} for name, weights in used.items()}
    rows = weights_used(used)
    assert [row["name"] for row in rows] == ["raft-things", "=mine.pth", "raft-sintel"]
    assert rows[2]["used_by"] == "walk: points"
    assert rows[0]["licence"] == "BSD-3-Clause"
    assert len(rows[0]["sha256"]) == 64
    assert rows[0]["used_by"] == "model: flow, features"
    assert rows[1]["licence"] == "not known: your own file"
    software = software_used(presets)
    assert software["presets"]["own"] == "own."
    found = {row["name"]: row for row in software["versions"]}
    assert found["numpy"]["version"]
    assert found["everypoint"]["licence"] == "MIT"
