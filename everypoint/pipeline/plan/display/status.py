"""How far a run is: the state of its videos and jobs, from the events that the workflow tells."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal

TRUSTED = 10.0  # seconds of work from which on measured times count more than estimated ones
CUT = ("shots", "finished")  # the only job of a video whose shots are tracked
SHOWN = 0.5  # finished share of a job from which on its own progress alone gives its duration
LATE = 1.1  # a job that takes longer than expected does not end at once
STEADY = ("optimize",)  # stages that consist of one loop whose steps take equally long


@dataclass
class JobProgress:
    """One job of Snakemake. Times are seconds since the epoch."""

    log: str
    video: str | None  # None: of all videos, as the report
    stage: str
    seconds: float  # estimated
    state: Literal["waiting", "running", "finished", "failed"] = "waiting"
    started: float = 0.0
    ended: float = 0.0
    share: float = 0.0  # finished share of the job, where it tells it
    told: float = 0.0  # when it told that
    sentence: str = ""  # why it failed
    first_report: tuple[float, float] | None = None  # the time and share of its first progress in this try

    def expected(self, now: float, pace: float) -> float:
        """Seconds from start to end: measured, else the estimate times ``pace``, corrected by the job's own progress.

        Its first shares say little, because a job starts slowly, so their weight grows with them.
        """
        if self.state in ("finished", "failed"):
            return self.ended - self.started
        seconds = self.seconds * pace
        if (left := self._steps_left()) is not None:
            return max(self.told - self.started + left, self.spent(now))
        if self.share:
            weight = min(1.0, self.share / SHOWN)
            seconds += weight * ((self.told - self.started) / self.share - seconds)
        return max(seconds, LATE * self.spent(now))

    def _steps_left(self) -> float | None:
        """Seconds that a training's remaining steps take at its own pace; None until that has been measured."""
        if self.stage not in STEADY or self.first_report is None:
            return None
        seconds, share = self.told - self.first_report[0], self.share - self.first_report[1]
        return (1 - self.share) * seconds / share if seconds >= TRUSTED and share > 0 else None

    def spent(self, now: float) -> float:
        """Seconds since its start, at most until its end."""
        if self.state == "waiting":
            return 0.0
        return (now if self.state == "running" else self.ended) - self.started


@dataclass
class Status:
    """The state of a whole run."""

    results: str = ""
    videos: list[str] = field(default_factory=list)
    presets: list[str] = field(default_factory=list)
    jobs: dict[str, JobProgress] = field(default_factory=dict)  # by log
    tables: list[str] = field(default_factory=list)  # the files of an experiment's table
    stages: dict[str, list[str]] = field(default_factory=dict)  # whose results the run wants, by video
    untracked: set[str] = field(default_factory=set)  # the videos whose tracks are missing at the end
    _of: dict[str | None, list[JobProgress]] = field(default_factory=dict)  # by video
    _furthest: dict[str, float] = field(default_factory=dict)  # the largest share of a video that was shown

    def apply(self, event: Mapping[str, Any]) -> JobProgress | None:
        """Take in one event; returns the job that it is about."""
        if event["event"] == "plan":
            for name in ("results", "videos", "presets"):
                setattr(self, name, event[name])
            self.tables, self.stages = event.get("tables", []), event.get("stages", {})
        elif event["event"] == "jobs":
            for job in (JobProgress(**values) for values in event["jobs"] if values["log"] not in self.jobs):
                self.jobs[job.log] = job
                self._of.setdefault(job.video, []).append(job)
        job = self.jobs.get(event.get("job", ""))
        if job is not None:
            _change(job, event)
        return job

    def of(self, video: str | None) -> list[JobProgress]:
        """The jobs of a video."""
        return self._of.get(video, [])

    def busy(self) -> list[str]:
        """The videos that this run has jobs for, those of the plan first; shots replace their video."""
        cut = {video for video, jobs in self._of.items() if [(job.stage, job.state) for job in jobs] == [CUT]}
        wanted, known = self._of.keys() - cut - {None}, dict.fromkeys(self.videos)
        return [video for video in known if video in wanted] + sorted(wanted - known.keys())

    def finished_before(self) -> list[str]:
        """The videos that this run has no jobs for, because an earlier one finished them."""
        cut_again = self._of.keys() - set(self.videos)  # the plan lists their former shots instead
        return [v for v in self.videos if v not in self._of and v.rpartition("-shot")[0] not in cut_again]

    def progress(self, video: str, now: float, paces: Mapping[str, float]) -> tuple[float, float]:
        """As :func:`progress`, but a share never falls: when a job turns out to be longer, it stays for a while."""
        share, left = progress(self.of(video), now, paces)
        self._furthest[video] = max(share, self._furthest.get(video, 0.0))
        return self._furthest[video], left

    def offers(self, video: str, stage: str, preset: str = "") -> bool:
        """Whether the files of a stage are results of this run: it wants them, and has left none of them unfinished."""
        wanted = self.stages.get(video) or self.stages.get(video.rpartition("-shot")[0])
        job = self.jobs.get(f"{self.results}/{video}/logs/{'.'.join(filter(None, (stage, preset)))}.log")
        is_wanted = (wanted is None or stage in wanted) and video not in self.untracked
        return is_wanted and (job is None or job.state == "finished")

    def in_state(self, *states: str) -> list[JobProgress]:
        """The jobs in one of these states."""
        return [job for job in self.jobs.values() if job.state in states]

    def paces(self, now: float) -> dict[str, float]:
        """By stage, the seconds that jobs take per estimated second, as measured in this run so far."""
        told = [job for job in self.jobs.values() if job.state == "finished" or job.share]
        every, stages = _pace(told, now, 1.0), {job.stage for job in self.jobs.values()}
        return {stage: _pace([job for job in told if job.stage == stage], now, every) for stage in stages}


def progress(jobs: Iterable[JobProgress], now: float, paces: Mapping[str, float]) -> tuple[float, float]:
    """The finished share of some jobs, 0 to 1, and the seconds that they still need."""
    jobs = list(jobs)
    whole = sum(job.expected(now, paces[job.stage]) for job in jobs)
    spent = [(job.started, job.spent(now)) for job in jobs if job.state != "waiting"]
    if not spent or not whole:
        return 0.0, whole
    done = sum(seconds for _, seconds in spent)
    at_once = max(1.0, done / max(1.0, now - min(start for start, _ in spent)))  # jobs that ran side by side
    return min(1.0, done / whole), (whole - done) / at_once


def _pace(jobs: Iterable[JobProgress], now: float, before: float) -> float:
    """Measured by estimated seconds of some jobs; as long as these are few, ``before`` counts as well."""
    parts = [(job, 1.0 if job.state == "finished" else job.share) for job in jobs if job.state != "failed"]
    took = sum(part * job.expected(now, 1.0) for job, part in parts)
    estimated = sum(part * job.seconds for job, part in parts)
    return (TRUSTED * before + took) / (TRUSTED + estimated)


def _change(job: JobProgress, event: Mapping[str, Any]) -> None:
    """Note in a job what an event tells of it."""
    if event["event"] == "progress":
        job.share, job.told = max(job.share, event["share"]), event["time"]
        job.first_report = job.first_report or (job.told, job.share)
    elif event["event"] == "started":
        job.state, job.started, job.share, job.sentence = "running", event["time"], 0.0, ""
        job.first_report = None
    elif event["event"] in ("finished", "failed"):
        job.state, job.ended, job.sentence = event["event"], event["time"], event.get("sentence", "")
