"""Plans and jobs of shards together: what is tracked after a change, a kill or a crash."""

import contextlib
import os
import random
import shutil
import sys
import tempfile
from pathlib import Path

import pyarrow.parquet as pq
import pytest

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.journal import Journal
from everypoint.config.load import parse_config
from everypoint.dataset.layout import Layout
from everypoint.dataset.report import write_report
from everypoint.dataset.sources import entry_of
from everypoint.errors import EverypointError, InputError, ResourceError
from everypoint.interfaces.commands.run.clean import clean
from everypoint.pipeline.plan.shards.orders import Order
from everypoint.pipeline.plan.shards.planner import plan_shards
from everypoint.pipeline.plan.shards.progress import ClipCounter, WatchedJob, progress_line
from everypoint.pipeline.plan.shards.workflow import NO_DEMAND
from everypoint.pipeline.shards import store, supervisor
from everypoint.pipeline.shards.job import track_shard
from everypoint.pipeline.shards.tracking import columns_of
from everypoint.pipeline.stages import tracks as tracks_stage
from tests.unit.dataset.made import npz_bytes, random_tracks, write_shard
from tests.workflow.conftest import add_mp4, frames_of

KEYS = {"methods": ["draft"], "shards": {"size": 3}, "queries": {"grid": 2}}


class Kill(BaseException):
    pass


class MockSupervisor:
    """Tracks depend on the text in a clip's file, which may also name a failure."""

    def __init__(self):
        self.tracked = []

    def track(self, task, upcoming=None):
        self.tracked.append(task.entry.name)
        is_usable = task.entry.path.exists() and task.options.frames["start"] < 100
        text = task.entry.path.read_text() if is_usable else "failed"
        if text == "kills":
            raise Kill
        if text in ("failed", "unfinished"):
            return {"status": text, "cause": "a cause"}, b""
        return columns_of(tracks := random_tracks(text)) | {"status": "done"}, npz_bytes(tracks)


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(store, "CLIPS_PER_FILE", 2)
    Path("videos").mkdir()


def write(**texts):
    for name, text in texts.items():
        Path(f"videos/{name}.mp4").write_text(text)


def plan_of(forced=(), **keys):
    return plan_shards(parse_config(KEYS | keys), "x", forced)


def run(mock=None, **keys):
    """Carry out a plan; returns the clips that were tracked."""
    plan, mock = plan_of(**keys), mock or MockSupervisor()
    plan.save()
    for (preset, shard), pending in plan.pending.items():
        Order(preset, shard, KEYS, plan.policies[preset], NO_DEMAND, pending.tasks).save(Path("order.json"))
        track_shard(Order.load(Path("order.json")), store.ShardStore(Layout(plan.results, preset), shard), mock)
    assert not plan_of(**keys | {"shards": KEYS["shards"], "forced": ()}).pending
    return mock.tracked


def check_equals_the_folder():
    """Every good clip is there once, with the tracks of its present content. Returns their shards."""
    texts = {path.stem: text for path in Path("videos").glob("*.mp4") if (text := path.read_text()) != "failed"}
    dataset = everypoint.open_dataset("results")
    assert {name: dataset[name].xy.tobytes() for name in dataset.names} == {
        name: random_tracks(text).xy.tobytes() for name, text in texts.items()
    }
    files = Path("results/tracks/draft").glob("*.parquet")
    assert sorted(name for file in files for name in pq.ParquetFile(file).read()["name"].to_pylist()) == sorted(
        [*texts] * 6
    )
    return dict(zip(dataset.names, dataset.table["shard"].to_pylist()))


def test_random_changes_cost_only_their_clips_and_move_none():
    chance, shards = random.Random(1), {}
    write(stays="stays")
    run()
    for step in range(8):
        names = chance.sample("abcdefghij", 5)
        changed = {name: f"{name}{step}" for name in names[:3]} | {f"broken{step}": "failed"}
        write(**changed)
        Path(f"videos/{names[3]}.mp4").unlink(missing_ok=True)
        with contextlib.suppress(FileNotFoundError):
            os.utime(f"videos/{names[4]}.mp4", (step, step))
        assert sorted(run()) == sorted(changed)
        before, shards = shards, check_equals_the_folder()
        assert all(shards.get(name, shard) == shard for name, shard in before.items())


@pytest.mark.slow
def test_a_kill_at_any_write_loses_at_most_one_clip(monkeypatch):
    write(a="a", b="b", c="c")
    run()
    write(a="changed", d="d", e="e")
    os.unlink("videos/b.mp4")
    shutil.copytree("results", "before")
    left = [0]

    def killing(function):
        def call(*arguments, **named):
            left[0] -= 1
            if left[0] == 0:
                raise Kill
            return function(*arguments, **named)

        return call

    for owner, name in ((atomic, "_replace"), (Journal, "append"), (Journal, "clear")):
        monkeypatch.setattr(owner, name, killing(getattr(owner, name)))
    for writes in range(1, 100):
        shutil.rmtree("results")
        shutil.copytree("before", "results")
        mock, left[0] = MockSupervisor(), writes
        with contextlib.suppress(Kill):
            run(mock)
            break
        run(mock)
        assert set(mock.tracked) == {"a", "d", "e"}
        assert len(mock.tracked) <= 4
        check_equals_the_folder()
    assert 12 < writes < 99


def test_a_clip_that_always_kills_its_job_does_not_block_the_others():
    write(a="kills", b="b", c="c")
    for _ in range(2):
        with pytest.raises(Kill):
            run()
    dataset = everypoint.open_dataset("results")
    assert dataset.names == ["b", "c"]
    assert dataset.failures["status"].to_pylist() == ["unfinished"]


def test_unfinished_clips_fail_the_job_and_are_tried_again_but_failed_ones_only_on_request():
    write(a="unfinished", b="failed", c="c")
    for expected in (["a", "b", "c"], ["a"]):
        with pytest.raises(ResourceError, match="a could not be finished: a cause"):
            run(mock := MockSupervisor())
        assert mock.tracked == expected
    write(a="a")
    assert run() == ["a"]
    assert run(shards={"size": 3, "retry_failed": True}) == ["b"]


@pytest.mark.slow
def test_an_option_affects_the_clips_that_depend_on_it(monkeypatch):
    write(a="a", b="b")
    Path("videos/b.queries.csv").write_text("t,x,y\n")
    run()
    assert run(overlay={"trail": 3}, evaluate={"query_stride": 2}, jobs={"speed": 2}, device="cpu") == []
    assert (run(queries={"grid": 3}), run()) == (["a"], [])
    assert (run(per_video={"b": {"frames": {"start": 1}}}), run()) == (["b"], [])
    assert run(methods=["draft", "chain"]) == ["a", "b"]
    Path("videos/b.queries.csv").write_text("t,x,y\n0,1,1\n")
    assert run() == ["b"]
    monkeypatch.setattr(tracks_stage, "VERSION", tracks_stage.VERSION + 1)
    assert "an update of everypoint has corrected the stage tracks" in plan_of().notices[0]
    assert run() == ["a", "b"]
    assert (run(forced={"flow"}), run(forced={"queries"}), run()) == ([], ["a", "b"], [])


@pytest.mark.slow
def test_moved_clips_and_lost_files():
    write(a="a", b="b", c="c", d="d")
    run()
    os.rename("videos", "moved")
    assert run(videos="moved") == []
    os.unlink("results/shards.json")
    os.unlink("results/tracks/draft/00000-1.parquet")
    assert run(videos="moved", shards={"size": 2}) == ["c"]
    assert everypoint.open_dataset("results").table["shard"].to_pylist() == [0, 0, 0, 1]


def test_the_limit_on_removed_clips_counts_journals():
    write(a="a", b="b", c="kills")
    Path("q.csv").write_text("t,x,y")
    rows, strict = [{"path": f"videos/{name}.mp4", "queries": "q.csv"} for name in "abc"], {"size": 3, "max_removed": 1}
    with pytest.raises(Kill):
        run(videos=rows)
    with pytest.raises(InputError, match="tracks of 2 clips"):
        plan_of(videos=rows[2:], shards=strict)


def test_other_images_under_the_same_name_count_as_removed_but_a_copy_does_not(monkeypatch):
    for split, text in (("train", "one"), ("copy", "one"), ("val", "another")):
        Path(split, "clip").mkdir(parents=True)
        for number in range(3):
            Path(split, "clip", f"{number}.png").write_text(text)
    tracks, mock, strict = random_tracks("clip"), MockSupervisor(), {"size": 3, "max_removed": 0}
    monkeypatch.setattr(mock, "track", lambda *_: (columns_of(tracks) | {"status": "done"}, npz_bytes(tracks)))
    run(mock, videos="train")
    assert plan_of(videos="copy", shards=strict).pending
    with pytest.raises(InputError, match="tracks of 1 clips"):
        plan_of(videos="val", shards=strict)


@pytest.mark.skipif(sys.platform != "linux", reason="other systems refuse such names")
def test_a_name_that_is_not_utf8():
    write(**{os.fsdecode(b"caf\xe9"): "a"})
    run()
    assert not plan_of(shards={"size": 3, "max_removed": 0}).pending
    assert entry_of("clip", everypoint.open_dataset("results").table["source"][0].as_py()).path.read_text() == "a"


@pytest.mark.slow
def test_a_wrong_list_does_not_delete_many_clips():
    write(a="a", b="b", c="c")
    run()
    with pytest.raises(InputError, match="would delete the tracks of 2 clips"):
        plan_of(videos=["videos/a.mp4"], shards={"size": 3, "max_removed": 1})


def test_an_imported_model_is_refused():
    with pytest.raises(EverypointError, match="cannot be used with shards"):
        plan_of(methods=["imported"])


def test_tracks_whose_replacement_fails_are_not_shown_but_come_back(caplog):
    write(a="a", b="b")
    run()
    told = (
        "draft: this run replaces the tracks of 2 clips (a, b), because options have changed (frames.start: 0 -> 100)."
    )
    assert plan_of(frames={"start": 100}).notices[0] == told
    assert run(frames={"start": 100}) == ["a", "b"]
    dataset = everypoint.open_dataset("results")
    assert (dataset.names, dataset.failures["status"].to_pylist()) == ([], ["failed", "failed"])
    assert run() == []
    check_equals_the_folder()
    assert not [record for record in caplog.records if record.levelname != "INFO"]


@pytest.mark.slow
def test_replaced_tracks_are_kept_until_they_are_cleaned():
    write(a="a", b="b", c="c", d="d")
    run()
    assert "removes the tracks of 3 clips (a, b and 1 more)" in plan_of(videos=["videos/d.mp4"]).notices[0]
    assert run(videos=["videos/d.mp4"]) == run() == []
    assert [len(run(seed=seed)) for seed in (1, 0, 1, 2, 1, 0)] == [4, 0, 0, 4, 0, 0]
    assert "can be freed: replaced tracks" in clean(Path("results"), dry_run=True)
    assert "Freed" in clean(Path("results"))
    check_equals_the_folder()
    assert (run(), len(run(seed=1))) == ([], 4)


@pytest.mark.slow
def test_names_and_tracks_survive_what_happens_to_paths():
    write(a="a", b="b", c="c")
    run()
    os.renames("videos/a.mp4", "videos/deeper/a.mp4")
    os.rename("videos/b.mp4", "videos/renamed.mp4")
    assert run() == []
    os.rename("videos/c.mp4", "away")
    assert run(videos=["videos/deeper/a.mp4", "videos/renamed.mp4", "videos/c.mp4"]) == ["c"]  # which fails
    assert sorted(everypoint.open_dataset("results").names) == ["a", "b", "c"]
    os.rename("away", "videos/c.mp4")
    shutil.copy("videos/c.mp4", "videos/twin.mp4")
    assert run() == ["twin"]


@pytest.mark.parametrize(
    ("file", "is_cut", "again"),
    [("tracks/draft/00000-0", True, "ab"), ("tracks/draft/00000-0", False, "a"), ("clips/draft/00000", True, "abc")],
)
def test_a_damaged_file_is_set_aside_and_made_again(file, is_cut, again):
    write(a="a", b="b", c="c", d="d")
    run()
    content = bytearray((path := Path(f"results/{file}.parquet")).read_bytes())
    column = pq.read_metadata(path).row_group(0).column(3)
    content[column.data_page_offset + column.total_compressed_size - 1] ^= 1
    path.write_bytes(content[:500] if is_cut else content)
    os.utime(path, (path.stat().st_mtime + 1,) * 2)
    assert run() == list(again)
    check_equals_the_folder()
    assert list(Path("results/edited").rglob("*.*")) == [Path(f"results/edited/{file}.parquet")]


def test_a_table_that_another_program_has_saved_is_moved_aside_before_it_is_replaced():
    write(a="a")
    run()
    table = pq.read_table(path := Path("results/clips/draft/00000.parquet"))
    pq.write_table(table.append_column("behaviour", [["grooming"]]), path)
    edited = path.read_bytes()
    write(a="a", b="b")
    run()
    assert Path("results/edited/clips/draft/00000.parquet").read_bytes() == edited
    check_equals_the_folder()


def test_tracks_without_dinov2_are_made_again_once_its_weights_are_there(monkeypatch):
    write(a="a")
    tracks, mock, at_hand = random_tracks("a"), MockSupervisor(), "everypoint.pipeline.stages.framework.keys.is_at_hand"
    tracks.meta["semantic"] = "not searched"
    monkeypatch.setattr(mock, "track", lambda *_: (columns_of(tracks) | {"status": "done"}, npz_bytes(tracks)))
    monkeypatch.setenv("EVERYPOINT_OFFLINE", "1")
    monkeypatch.setattr(at_hand, lambda *_: False)
    run(mock, methods=["quick"])
    monkeypatch.setattr(at_hand, lambda *_: True)
    assert "DINOv2's weights were missing" in plan_of(methods=["quick"]).notices[0]
    assert run(methods=["quick"]) == ["a"]
    monkeypatch.setattr(at_hand, lambda *_: False)
    assert run(methods=["quick"]) == []


def test_the_driver_counts_clips_in_journals_and_tells_the_time_left():
    journal, marker = Journal(Path("journal")), Path("marker")
    counter = ClipCounter([WatchedJob(journal.path, marker, set("abcde"))], 1005)
    lines = []
    for now, (name, status) in enumerate([("a", "unfinished"), ("a", "done"), ("b", "failed")]):
        journal.append({"name": name, "status": status})
        lines.append(progress_line(counter.state(10 * now)).replace(" of 1,005 clips done", ""))
    assert lines == ["1,000", "1,001", "1,002, about 30 s left"]
    marker.touch()
    assert counter.state(30)["done"] == 1005


def test_the_report_is_bounded_and_keeps_text_as_text():
    failures = {f"bad{number}": f"=<b>bad{number}.mp4</b> is broken." for number in range(1000)}
    write_shard(Path("results"), 0, {"good": random_tracks("good")} | failures)
    write_report(Path("results"), {"title": "T", "totals": {"draft": 1001}, "overlays": 2, "overlay": {}})
    page = Path("results/report.html").read_text()
    assert len(page) < 30_000
    assert "=&lt;b&gt;bad0.mp4" in page
    assert "and 980 more" in page
    assert "has been moved or deleted" in page
    assert Path("results/failures.csv").read_text().count(",'=<b>") == 1000


@pytest.mark.slow
def test_a_crash_of_the_decoder_is_a_row_and_a_killed_worker_is_tried_again(monkeypatch, tmp_path):
    monkeypatch.setattr(supervisor, "WORKER", "tests.unit.pipeline.shards.crashing:start")
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    add_mp4(Path("videos"), "good", frames_of("two_planes", 3))
    write(SIGSEGV="", SIGKILL="")
    real = supervisor.Supervisor(Order("draft", 0, KEYS, None, NO_DEMAND, []), "cpu", 1)
    with contextlib.closing(real), pytest.raises(ResourceError, match="SIGKILL could not be finished"):
        run(real)
    dataset = everypoint.open_dataset("results")
    assert dataset.names == ["good"]
    assert dataset.failures.select(["status", "cause"]).to_pylist() == [
        {"status": "unfinished", "cause": "its process was killed, most often for lack of memory"},
        {"status": "failed", "cause": "SIGSEGV.mp4 crashed the decoder (segmentation fault)"},
    ]
    assert [task.entry.name for task in plan_of().pending["draft", 0].outdated] == ["SIGKILL"]
    assert not list(tmp_path.glob("everypoint-*"))
