"""What people see of a run: a live table on a terminal, one line per finished stage elsewhere, a summary at the end."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from rich.console import Console, Group
from rich.live import Live
from rich.progress_bar import ProgressBar
from rich.table import Table
from rich.text import Text

from everypoint.base.host.progress import duration
from everypoint.errors import some
from everypoint.pipeline.plan.display.status import JobProgress, Status, progress

MARGIN = 6  # lines of the terminal that the table leaves free
BAR = 24  # width of a progress bar
MOST_NOTES = 10  # lines of a summary
MOST_PRESETS = 6  # that the first line names; an experiment has dozens
SILENCE = 60.0  # seconds after which plain output names the running jobs
ORDER = ("running", "failed", "waiting", "done")  # which videos are shown when there is no room for all
PLACES = {  # the stage and the file of each line of the summary
    "tracks": ("tracks", "tracks.csv"),
    "objects": ("objects", "objects.csv"),
    "measures": ("measure", "measures.csv"),
    "overlay": ("overlay", "overlay.mp4"),
}


class View:
    """Shows a run on a console, as a context: leaving it takes the live table away."""

    def __init__(self, console: Console, started: float) -> None:
        self.status, self._console = Status(), console
        self._live = Live(console=console, auto_refresh=False, transient=True) if console.is_interactive else None
        self._started = self._said = started
        self._warnings: list[str] = []
        self._waits: set[str] = set()  # that have been explained

    def __enter__(self) -> View:
        if self._live is not None:
            self._live.start()
            self._live.update("Looking at the videos ...", refresh=True)
        return self

    def __exit__(self, *_: object) -> None:
        if self._live is not None:
            self._live.stop()

    def take(self, event: Mapping[str, Any]) -> None:
        """Take in one event of the run, and print what is to stay on the screen."""
        first = event["event"] == "jobs" and not self.status.jobs
        job = self.status.apply(event)
        if event["event"] == "warning":
            if event.get("in_summary", True):
                self._warnings.append(event["text"])
            self.say(event["text"], event["time"])
        elif event["event"] == "wait":
            if self._live is not None and event["text"] not in self._waits:
                self._waits.add(event["text"])
                self.say(event["text"], event["time"])
        elif first:
            before, jobs = len(self.status.finished_before()), count(len(self.status.jobs), "job")
            videos = count(before + len(self.status.busy()), "video") + (
                f" ({before} finished before)" if before else ""
            )
            self.say(f"{videos}, preset {some(self.status.presets, MOST_PRESETS)}: {jobs}", event["time"])
        elif job is not None and event["event"] in ("finished", "failed") and self._live is None:
            ended = len(self.status.in_state("finished", "failed"))
            self.say(f"[{ended}/{len(self.status.jobs)}] {_name(job)}{_ending(job)}", event["time"])

    def refresh(self, now: float) -> None:
        """Show the current state."""
        if self._live is not None and self.status.jobs:
            table = Group(video_table(self.status, now, self._console.height - MARGIN), whole_run(self.status, now))
            self._live.update(table, refresh=True)
        elif self._live is None and self.status.jobs and now - self._said >= SILENCE:
            running = ", ".join(map(_name, self.status.in_state("running")))
            self.say(f"Running: {running}; about {roughly(_left(self.status, now))} left", now)

    def summarise(self, now: float) -> None:
        """Print the state of every video, where the results are, and what failed and why."""
        if self._live is not None and self.status.jobs:
            self._console.print(video_table(self.status, now, self._console.height - MARGIN))
        for line in summary(self.status, now - self._started, self._warnings):
            self.say(line, now)

    def say(self, line: str, now: float = 0.0) -> None:
        """Print a line that stays."""
        self._said = now
        self._console.print(line, highlight=False, markup=False, soft_wrap=self._live is None)


# ------------------------------------------------------------------------------------------------- the live table


def video_table(status: Status, now: float, lines: int) -> Table:
    """One line per video; the most interesting ones if there is no room for all."""
    videos, paces = {video: _state(status.of(video)) for video in status.busy()}, status.paces(now)
    shown = set(sorted(videos, key=lambda video: ORDER.index(videos[video]))[: max(3, lines)])
    table = Table.grid(padding=(0, 2))
    table.add_column(no_wrap=True, overflow="ellipsis", max_width=30)
    table.add_column(no_wrap=True, overflow="ellipsis", min_width=16)
    table.add_column(width=BAR)
    table.add_column(no_wrap=True)
    for video, state in videos.items():
        if video in shown:
            table.add_row(video, *_row(status, video, state, now, paces))
    if len(videos) > len(shown):
        table.add_row(f"and {len(videos) - len(shown)} more")
    return table


def whole_run(status: Status, now: float) -> Text:
    """The line below the table."""
    done = f"{_done(status)} done, about {roughly(_left(status, now))} left"
    return Text(f"{done}. Ctrl-C stops; finished work is kept.", style="dim")


def _done(status: Status) -> str:
    """``2 of 3 videos``: how many are finished, by this run or an earlier one."""
    busy, before = status.busy(), status.finished_before()
    done = {*before, *(video for video in busy if _state(status.of(video)) == "done")} - status.untracked
    return f"{len(done)} of {count(len(busy) + len(before), 'video')}"


def _row(status: Status, video: str, state: str, now: float, paces: Mapping[str, float]) -> tuple[str | Text, Any, str]:
    """Stage, progress and time of one video."""
    jobs, (share, left) = status.of(video), status.progress(video, now, paces)
    bar = ProgressBar(total=1.0, completed=share, width=BAR)
    if state == "running":
        stages = dict.fromkeys(job.stage for job in jobs if job.state == "running")
        return ", ".join(stages), bar, f"{share:4.0%}  {roughly(left)} left"
    if state == "failed":
        stages = [job.stage for job in jobs if job.state == "failed"]
        return Text(f"{', '.join(stages)} failed", style="red"), "", ""
    if state == "done":
        return Text("done", style="green"), bar, f"in {duration(_span(jobs))}"
    return "waiting", bar if share else "", ""


def _state(jobs: list[JobProgress]) -> str:
    """One of ``ORDER`` for the jobs of a video."""
    states = {job.state for job in jobs}
    if "running" in states:
        return "running"
    if "failed" in states:
        return "failed"
    return "done" if states == {"finished"} else "waiting"


def _left(status: Status, now: float) -> float:
    """Seconds that the whole run still needs: no fewer than any of its videos. What follows a failure is left out."""
    videos, paces = [jobs for video in status.busy() if _state(jobs := status.of(video)) != "failed"], status.paces(now)
    every = [job for jobs in [*videos, status.of(None)] for job in jobs]
    return max(progress(jobs, now, paces)[1] for jobs in [every, *videos])


def roughly(seconds: float) -> str:
    """An estimated duration, without digits that nobody can know.

    >>> roughly(2), roughly(43), roughly(92), roughly(1000)
    ('5 s', '45 s', '1 min 30 s', '17 min')
    """
    step = 5 if seconds < 60 else 10 if seconds < 300 else 60
    return duration(step * max(1, round(seconds / step))).replace(" min 00 s", " min")


def _span(jobs: list[JobProgress]) -> float:
    return max(job.ended for job in jobs) - min(job.started for job in jobs)


# --------------------------------------------------------------------------------------------------- plain lines


def _name(job: JobProgress) -> str:
    return f"{job.video}: {job.stage}" if job.video else job.stage


def _ending(job: JobProgress) -> str:
    if job.state == "failed":
        return f" failed: {job.sentence or f'see {job.log}'}"
    return f", {duration(job.ended - job.started)}"


def count(number: int, name: str) -> str:
    """``1 video``, ``3 videos``."""
    return f"{number} {name}{'' if number == 1 else 's'}"


# ------------------------------------------------------------------------------------------------------- summary


def summary(status: Status, seconds: float, warnings: Iterable[str] = ()) -> list[str]:
    """What was made, where it is, what was noticed about people's files, and what failed and why.

    ``warnings`` are those of the start, such as files that are left out.
    """
    noticed = [*dict.fromkeys(warnings), *notes(status)]
    if not status.jobs:
        return [f"Nothing to do: {count(len(status.videos), 'video')} up to date.", *places(status), *noticed]
    lines = ["", f"{_done(status)} done in {duration(seconds)}."]
    if status.untracked and not status.in_state("waiting", "running", "failed"):  # as after --until
        rest = f"Another run can track {_some(sorted(status.untracked))}."
        lines = ["", f"The {count(len(status.jobs), 'selected job')} finished in {duration(seconds)}. {rest}"]
    lines += [*places(status), *noticed]
    for job in status.in_state("failed"):
        lines.append(f"{_name(job)} failed: {job.sentence or 'it left no message'} (log: {job.log})")
    return lines


def notes(status: Status) -> list[str]:
    """What stages noticed about videos and the files beside them, each sentence once."""
    from everypoint.base.artifacts.runs.fit_log import fit_warnings_in
    from everypoint.base.artifacts.runs.notes import notes_of

    found: dict[str, list[str]] = {}
    for video in dict.fromkeys([*status.videos, *status.busy()]):
        if _state(status.of(video)) == "failed":  # what is there is of an earlier run
            continue
        folder = Path(status.results) / video
        fits = {name: fit_warnings_in(folder / "optimize" / name / "train.jsonl") for name in status.presets}
        for text in (*notes_of(folder), *(f"{name}: {sentence}" for name in fits for sentence in fits[name])):
            found.setdefault(text, []).append(video)
    lines = [f"{_some(videos)}: {text}" for text, videos in found.items()]
    more = [f"and {count(len(lines) - MOST_NOTES, 'more warning')}, see the report"] if len(lines) > MOST_NOTES else []
    return lines[:MOST_NOTES] + more


def _some(names: list[str]) -> str:
    return names[0] if len(names) == 1 else f"{names[0]} and {count(len(names) - 1, 'other video')}"


def places(status: Status) -> list[str]:
    """Where the results are, as far as they exist, and the report's main scores."""
    from everypoint.base.artifacts.runs.result import SCORES_FILE
    from everypoint.data.video.cache import recall

    scores = recall(Path(status.results, SCORES_FILE), dict[str, list[str]]) or {}
    results, videos = Path(status.results), dict.fromkeys([*status.videos, *status.busy()])  # and shots
    found = {
        "report": [results / "report.html"],
        "table": list(map(Path, status.tables)),
        "figures": [results / name for name in scores.get("figures", ())],
    }
    for name, (stage, file) in PLACES.items():
        presets = [""] if stage == "objects" else status.presets
        offered = [(video, preset) for video in videos for preset in presets if status.offers(video, stage, preset)]
        found[name] = [results / video / stage / preset / file for video, preset in offered]
    there = {name: [path for path in paths if path.exists()] for name, paths in found.items()}
    lines = [f"{name:<8} {some(paths)}" for name, paths in there.items() if paths]
    return [f"  {line}" for line in lines + ([] if status.untracked else scores.get("lines", []))]
