"""The estimate of a run: its jobs are the workflow's own, and its table stays short."""

import json

import cv2
import numpy as np
import pytest

from everypoint.__main__ import main
from everypoint.base.host.progress import amount
from everypoint.config.cost import START_TORCH
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.resources import estimate
from everypoint.pipeline.plan.resources.needs import FORKED_SHARE, Needs
from tests.unit.pipeline.plan.made import finish, written

HERE = {"videos": "videos", "device": "cpu"}


def jobs_of(plan, video):
    return estimate.jobs_of(Needs(plan, here=lambda: True), video)


def add(folder, name, frames=8, size=(48, 64)):
    (folder / name).mkdir(parents=True)
    for number in range(frames):
        cv2.imwrite(str(folder / name / f"{number}.png"), np.zeros((*size, 3), np.uint8))


@pytest.fixture
def videos(tmp_path, monkeypatch):
    """Two folders of images; the working directory is where results would go."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EVERYPOINT_DEVICES", "")
    add(tmp_path / "videos", "one")
    add(tmp_path / "videos", "two", frames=12, size=(96, 128))
    return tmp_path / "videos"


def test_seconds_of_computing_do_not_depend_on_the_number_of_jobs(videos):
    raft = {"methods": ["chain"], "overrides": {"all": {"flow": {"kind": "raft"}}}}
    whole, split = (
        estimate.total(jobs_of(make_plan(HERE | raft | {"jobs": {"minutes": minutes}}, "x"), "two"))
        for minutes in (10, 1e-5)
    )
    assert split.pairs == whole.pairs == 2 * 11
    starts = (split.core_seconds - whole.core_seconds) / (FORKED_SHARE * START_TORCH)
    assert starts > 0
    assert round(starts) == pytest.approx(starts)
    assert split.bytes == pytest.approx(whole.bytes, rel=0.05)


def test_where_there_is_a_gpu_it_counts_gpu_hours(videos, monkeypatch):
    plan = make_plan(HERE | {"device": "cuda", "methods": ["cadex-nomatch"]}, "x")
    on_gpu = estimate.total(jobs_of(plan, "two"))
    on_cpu = estimate.total(jobs_of(make_plan(HERE | {"methods": ["cadex-nomatch"]}, "x"), "two"))
    assert on_cpu.gpu_seconds == 0 < on_gpu.gpu_seconds < on_cpu.core_seconds
    assert on_gpu.core_seconds < on_cpu.core_seconds
    assert "GPU hours" in estimate.hours(on_gpu)


def test_what_is_there_already_is_not_to_come(videos, tmp_path):
    plan = make_plan(HERE | {"methods": ["chain"]}, "x")
    before = estimate.estimate(plan)
    assert before.to_come == before.bytes
    assert not any("still to come" in line for line in before.lines)
    finish(plan, "two", "frames")
    after = estimate.estimate(make_plan(HERE | {"methods": ["chain"]}, "x"))
    assert after.bytes == before.bytes
    assert before.to_come - after.to_come == pytest.approx(12 * 96 * 128 * 3, rel=0.05)
    assert any(line.startswith("still to come") for line in after.lines)


def test_a_full_disk_is_a_warning(videos, monkeypatch, caplog):
    plan = make_plan(HERE | {"methods": ["chain"]}, "x")
    needed = estimate.estimate(plan).to_come
    for free, warned in ((needed - 1, True), (needed, False)):
        monkeypatch.setattr(estimate, "free_bytes", lambda folder, free=free: free)
        lines = estimate.estimate(plan).lines
        assert any(line.startswith("WARNING: ") for line in lines) == warned
        caplog.clear()
        estimate.warn_of_disk(plan)
        assert caplog.messages == ([lines[-1]] if warned else [])


def test_a_long_list_is_cut(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for number in range(23):
        add(tmp_path / "videos", f"v{number:02d}", frames=2)
    lines = estimate.estimate(make_plan(HERE | {"methods": ["chain"]}, "x")).lines
    assert sum(line.startswith("v") for line in lines) == 1 + 10
    assert "... and 13 more" in lines
    (whole,) = (line for line in lines if line.startswith("all 23 videos"))
    assert whole.split()[3] == "46"  # frames of all of them


def test_shots_count_once_they_are_known(videos, tmp_path):
    plan = make_plan(HERE | {"methods": ["chain"], "frames": {"on_cut": "split"}}, "x")
    whole = estimate.total(jobs_of(plan, "two"))
    listing = written(plan, "two", "shots", "shots.json")
    listing.write_text(json.dumps({"shots": [[0, 6], [6, 12]]}))
    cut = estimate.total(jobs_of(plan, "two"))
    assert cut.pairs == 2 * 2 * 5 < whole.pairs


def test_a_video_that_cannot_be_read_is_a_guess(videos):
    (videos / "broken.mp4").write_bytes(b"nothing")
    lines = estimate.estimate(make_plan(HERE | {"methods": ["chain"]}, "x")).lines
    assert [line.split()[0] for line in lines if "a guess" in line] == ["broken"]


def test_unreadable_videos_are_named_and_left_out_of_the_totals(videos):
    for number in range(12):
        (videos / f"cut{number}.mp4").write_bytes(b"nothing")
    text = "\n".join(estimate.estimate(make_plan(HERE | {"methods": ["chain"]}, "x")).lines)
    assert f"in 12 of 14 videos: {', '.join(f'cut{number}' for number in range(12))}." in text
    assert text.partition("in all")[2].split()[0] == "20"  # frames


def test_very_many_videos_get_the_advice_to_use_shards(videos, monkeypatch, capsys):
    for least, advised in ((3, False), (2, True)):
        monkeypatch.setattr("everypoint.pipeline.plan.advice.MANY_VIDEOS", least)
        assert main(["estimate", "videos", "--methods", "chain"]) == 0
        assert ("--shard-size 200" in capsys.readouterr().out) == advised


def test_with_shards_it_has_the_same_work_in_a_few_lines(videos, capsys):
    assert main(["estimate", "videos/one", "videos/two", "--methods", "cadex-fast", "--shard-size", "1"]) == 0
    text = capsys.readouterr().out
    assert "2 clips in 2 shards\ncadex-fast: 0 clips are up to date, 2 new or changed\n  2 jobs of up to" in text
    plan = make_plan(HERE | {"methods": ["cadex-fast"], "overlay": {"enabled": False}}, "x")
    expected = estimate.total([*jobs_of(plan, "one"), *jobs_of(plan, "two")]).core_seconds
    assert 0.8 * expected < 3600 * float(text.partition("in all")[2].split()[0]) < 1.05 * expected  # no starts


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("number", "shown"), [(0, "0.0 MB"), (423e6, "423 MB"), (9.96e6, "10 MB"), (1.76e9, "1.76 GB"), (2.3e14, "230 TB")]
)
def test_bytes_for_people(number, shown):
    assert amount(number) == shown


# ------------------------------------------------------------------------------------------------ the command


def test_the_command_prints_it_and_writes_no_results(videos, tmp_path, capsys):
    assert main(["estimate", "videos", "--methods", "chain", "--results", "out", "--device", "cpu"]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert lines[0].split() == ["video", "frames", "size", "pairs", "disk", "time"]
    assert lines[2].split()[:4] == ["two", "12", "128x96", "22"]
    assert any(line.startswith("free in out: ") for line in lines)
    assert not (tmp_path / "out").exists()


def test_the_command_takes_a_configuration(videos, tmp_path, capsys):
    (tmp_path / "my.yaml").write_text("videos: videos\nmethods: [chain]\nframes: {max_frames: 4}\n")
    assert main(["estimate", "--config", "my.yaml"]) == 0
    assert capsys.readouterr().out.splitlines()[2].split()[:3] == ["two", "4", "128x96"]


def test_mistakes_are_one_sentence(videos, capsys):
    assert main(["estimate", "nowhere", "--methods", "chain"]) == 1
    assert capsys.readouterr().err.startswith("everypoint: ")
