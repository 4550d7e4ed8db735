"""What people see of a run, from the events of a real one with two good videos and a broken one."""

import io
import itertools
from pathlib import Path

import pytest
from rich.console import Console

from everypoint.base.artifacts import atomic
from everypoint.pipeline.plan.display.status import LATE, Status
from everypoint.pipeline.plan.display.view import View, video_table, whole_run

WHY = "broken.mp4 is not a video: it does not start like mp4; convert it."


def log(video, stage):
    return f"results/{video}/logs/{stage}.log"


def job(video, stage, seconds):
    return {"log": log(video, stage), "video": video, "stage": stage, "seconds": seconds}


JOBS = [job(video, stage, 10.0) for video in ("alpha", "beta", "broken") for stage in ("frames", "tracks")]
JOBS.append({"log": "results/report/report.log", "video": None, "stage": "report", "seconds": 2.0})
PLAN = {"event": "plan", "time": 0.0, "results": "results", "videos": ["alpha", "beta", "broken"], "presets": ["quick"]}
EVENTS = [
    PLAN,
    {"event": "warning", "time": 1.0, "text": "videos: ignored: notes.txt"},
    {"event": "jobs", "time": 2.0, "jobs": JOBS},
    {"event": "started", "time": 2.0, "job": log("alpha", "frames")},
    {"event": "started", "time": 2.0, "job": log("broken", "frames")},
    {"event": "failed", "time": 3.0, "job": log("broken", "frames"), "sentence": WHY},
    {"event": "started", "time": 3.0, "job": log("beta", "frames")},
    {"event": "finished", "time": 12.0, "job": log("alpha", "frames")},
    {"event": "started", "time": 12.0, "job": log("alpha", "tracks")},
    {"event": "finished", "time": 13.0, "job": log("beta", "frames")},
    {"event": "finished", "time": 22.0, "job": log("alpha", "tracks")},
    {"event": "started", "time": 22.0, "job": log("beta", "tracks")},
    {"event": "progress", "time": 26.0, "job": log("beta", "tracks"), "share": 0.25},
    {"event": "finished", "time": 42.0, "job": log("beta", "tracks")},
]


def console(*, terminal=False):
    return Console(file=io.StringIO(), width=100, height=30, force_terminal=terminal, color_system=None)


def table(until, events=EVENTS, lines=20):
    """What the live table shows at a moment, as the words of each line."""
    status, screen = Status(), console()
    for event in events:
        if event["time"] <= until:
            status.apply(event)
    screen.print(video_table(status, until, lines), whole_run(status, until))
    return [line.split() for line in screen.file.getvalue().splitlines()]


def test_each_video_has_a_line_with_stage_progress_and_time():
    alpha, beta, broken, whole = table(26.0)
    assert (alpha[:2], alpha[-3:]) == (["alpha", "done"], ["in", "20", "s"])
    assert broken == ["broken", "frames", "failed"]
    # beta: 10 s for its frames; 4 s were a quarter of its tracks, so of 16 s, half trusted beside the 10 s estimated
    assert (beta[:2], beta[-4:]) == (["beta", "tracks"], ["60%", "10", "s", "left"])
    assert " ".join(whole).startswith("1 of 3 videos done, about 10 s left.")


def test_estimates_follow_what_is_measured():
    """Jobs that take twice as long as estimated make the rest longer; nothing is promised of a late job."""
    slow = [{**event, "time": 2 * event["time"]} for event in EVENTS]
    status = Status()
    for event in slow[:11]:
        status.apply(event)
    every = (10 + 20 + 20 + 20) / (10 + 3 * 10)
    assert status.paces(44.0)["report"] == pytest.approx(every)
    assert status.paces(44.0)["frames"] == pytest.approx((10 * every + 20 + 20) / (10 + 2 * 10))
    status.apply(slow[11])
    late = status.jobs[log("beta", "tracks")]
    assert late.expected(44.0 + 100.0, 1.5) == pytest.approx(LATE * 100.0)


# A job of 174 s for which 77 s were estimated, on a busy machine: (second, share it told). It starts slowly, and its
# last minute is silent. Recorded from `everypoint run` with the preset quick.
SLOW = [(9, 0.012), (20, 0.035), (30, 0.058), (39, 0.09), (46, 0.16), (51, 0.213), (58, 0.271), (65, 0.33), (69, 0.376)]
SLOW += [(80, 0.452), (88, 0.517), (98, 0.592), (112, 0.668), (120, 0.752)]


def test_progress_never_falls_and_the_time_left_is_believable():
    status, shown, left = Status(), [], {}
    status.apply({**PLAN, "videos": ["v"]})
    status.apply({"event": "jobs", "time": 0.0, "jobs": [job("v", "tracks", 77.0)]})
    status.apply({"event": "started", "time": 0.0, "job": log("v", "tracks")})
    told = dict(SLOW)
    for second in range(1, 174):
        if second in told:
            status.apply({"event": "progress", "time": float(second), "job": log("v", "tracks"), "share": told[second]})
        share, left[second] = status.progress("v", float(second), status.paces(float(second)))
        shown.append(share)
    assert shown == sorted(shown)
    assert shown[-1] < 1.0
    ratios = [seconds / (174 - second) for second, seconds in left.items() if second <= 150]
    assert min(ratios) > 0.4
    assert max(ratios) < 1.5
    jumps = [after / before for before, after in itertools.pairwise(left.values())]
    assert max(jumps) < 1.5  # it was 12 when the job told a twentieth


def test_the_time_left_of_a_training_follows_its_own_pace():
    """It was estimated at 10 minutes, starts its steps after 40 s, and needs an hour for them."""
    status = Status()
    status.apply({**PLAN, "videos": ["v"]})
    status.apply({"event": "jobs", "time": 0.0, "jobs": [job("v", "optimize", 600.0)]})
    status.apply({"event": "started", "time": 0.0, "job": log("v", "optimize")})
    for second in range(41, 3600):
        share = round((second - 40) / 3600, 6)
        status.apply({"event": "progress", "time": float(second), "job": log("v", "optimize"), "share": share})
        _, left = status.progress("v", float(second), status.paces(float(second)))
        assert second < 60 or left == pytest.approx(3640 - second, rel=0.01)  # shares are rounded


def test_what_an_earlier_run_finished_counts():
    """One video of the folder was finished yesterday, the other is broken: again only that one has jobs."""
    events = [
        {**PLAN, "videos": ["good", "broken"]},
        {"event": "jobs", "time": 0.0, "jobs": [job("broken", "frames", 1.0)]},
        {"event": "started", "time": 0.0, "job": log("broken", "frames")},
    ]
    *_, whole = table(1.0, events)
    assert " ".join(whole).startswith("1 of 2 videos done")
    screen = console()
    with View(screen, 0.0) as view:
        for event in events:
            view.take(event)
        view.take({"event": "failed", "time": 1.0, "job": log("broken", "frames"), "sentence": WHY})
        view.summarise(3.0)
    lines = screen.file.getvalue().splitlines()
    assert lines[0] == "2 videos (1 finished before), preset quick: 1 job"
    assert "1 of 2 videos done in 3 s." in lines


def test_shots_that_are_found_again_are_not_finished():
    status = Status()
    status.apply({**PLAN, "videos": ["v-shot01", "v-shot02", "w", "w-shot01"]})
    status.apply({"event": "jobs", "time": 0.0, "jobs": [job("v", "shots", 1.0), job("w", "frames", 1.0)]})
    assert status.finished_before() == ["w-shot01"]  # a video of this name


def test_more_videos_than_lines():
    """Those at work and those that failed are shown first."""
    names = [f"v{number:02d}" for number in range(40)]
    events = [
        {**PLAN, "videos": names},
        {"event": "jobs", "time": 0.0, "jobs": [job(name, "frames", 1.0) for name in names]},
        {"event": "started", "time": 0.0, "job": log("v30", "frames")},
        {"event": "failed", "time": 1.0, "job": log("v20", "frames"), "sentence": WHY},
    ]
    *rows, more, _ = table(2.0, events, lines=5)
    assert [line[0] for line in rows] == ["v00", "v01", "v02", "v20", "v30"]
    assert more == ["and", "35", "more"]


def test_shots_stand_for_their_video():
    """They are known once a first job has found the cuts."""
    shots = [job(f"v-shot0{number}", "frames", 1.0) for number in (1, 2)]
    events = [
        {**PLAN, "videos": ["v"]},
        {"event": "jobs", "time": 0.0, "jobs": [job("v", "shots", 1.0)]},
        {"event": "started", "time": 0.0, "job": log("v", "shots")},
        {"event": "finished", "time": 1.0, "job": log("v", "shots")},
        {"event": "jobs", "time": 2.0, "jobs": shots},
    ]
    assert [line[0] for line in table(0.5, events)] == ["v", "0"]
    assert [line[0] for line in table(2.0, events)] == ["v-shot01", "v-shot02", "0"]


def test_the_first_line_of_an_experiment_names_a_few_of_its_runs():
    screen = console()
    with View(screen, 0.0) as view:
        view.take(PLAN | {"presets": list("abcdefghij")})
        view.take(EVENTS[2])
    assert screen.file.getvalue() == "3 videos, preset a, b, c, d, e, f and 4 more: 7 jobs\n"


def test_a_file_gets_one_line_per_stage_and_a_sign_of_life(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    tracks = tmp_path / "results" / "alpha" / "tracks" / "quick" / "tracks.csv"
    tracks.parent.mkdir(parents=True)
    tracks.touch()
    for video in ("alpha", "beta"):
        atomic.write_json(Path("results", video, "queries/notes.json"), ["2 rows are left out"])
    screen = console()
    with View(screen, 0.0) as view:
        for event in EVENTS:
            view.take(event)
            view.refresh(event["time"])
        view.summarise(62.0)
    assert screen.file.getvalue().splitlines() == [
        "videos: ignored: notes.txt",
        "3 videos, preset quick: 7 jobs",
        f"[1/7] broken: frames failed: {WHY}",
        "[2/7] alpha: frames, 10 s",
        "[3/7] beta: frames, 10 s",
        "[4/7] alpha: tracks, 10 s",
        "[5/7] beta: tracks, 20 s",
        "",
        "2 of 3 videos done in 1 min 02 s.",
        "  tracks   results/alpha/tracks/quick/tracks.csv",
        "videos: ignored: notes.txt",  # again, because the first line is far above
        "alpha and 1 other video: 2 rows are left out",
        f"broken: frames failed: {WHY} (log: {log('broken', 'frames')})",
    ]


def test_long_silence_is_broken():
    screen = console()
    with View(screen, 0.0) as view:
        for event in EVENTS[:-1]:
            view.take(event)
        before = screen.file.getvalue()
        view.refresh(22.0 + 59.0)
        assert screen.file.getvalue() == before
        view.refresh(22.0 + 60.0)
    assert screen.file.getvalue().removeprefix(before).startswith("Running: beta: tracks; about ")


def test_on_a_terminal_the_table_is_redrawn_and_stays_at_the_end(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    screen = console(terminal=True)
    with View(screen, 0.0) as view:
        for event in EVENTS:
            view.take(event)
            view.refresh(event["time"])
    drawn = screen.file.getvalue()
    assert "[2/7]" not in drawn
    view.summarise(62.0)
    end = screen.file.getvalue().removeprefix(drawn)
    assert [line.split()[:2] for line in end.splitlines()[:3]] == [
        ["alpha", "done"],
        ["beta", "done"],
        ["broken", "frames"],
    ]


def test_nothing_to_do(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    screen = console()
    with View(screen, 0.0) as view:
        view.take(PLAN)
        view.refresh(100.0)
    view.summarise(100.0)
    assert screen.file.getvalue() == "Nothing to do: 3 videos up to date.\n"
