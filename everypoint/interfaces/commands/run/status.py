"""``everypoint status``: what is running, failed, waiting and done in a folder of results."""

import collections
import contextlib
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.runs import fit_link
from everypoint.base.artifacts.runs.heartbeat import RUN_LOCK, last_beats
from everypoint.errors import InputError, shown, some
from everypoint.interfaces.commands.run.job_states import JobState, job_states
from everypoint.interfaces.commands.run.planned_states import reconciled_states
from everypoint.interfaces.commands.run.stopped import stopped_lines
from everypoint.pipeline.plan.display.job_logs import recorded_cause, text_of
from everypoint.pipeline.plan.display.job_record import read_record

MOST_ROWS = {"running": 64, "failed": 10, "waiting": 10, "done": 10}  # in the order of the sections
FITS = ("optimize", "window")
COLUMNS = ("video", "job", "progress", "error", "AJ", "left", "where")
PROGRESS = re.compile(  # the lines of base.host.progress; those of a training have more
    r": (?P<loop>[^:\n]+): (?P<done>\d+)(?: of (?P<total>\d+))? (?P<unit>[a-z ]+?)"
    r"(?: \(\d+ %\), [^,\n]+, (?P<left>[^;\n]+) left| in \d)"
)
ERROR, SCORE = re.compile(r"; median error (\S+ px)"), re.compile(r"; AJ ([\d.]+)%")
PLACE = re.compile(r", SLURM job (?P<job>\S+) on (?P<node>\S+), GPUs|, (process \d+)$", re.MULTILINE)


def status(results: Path, *, everything: bool = False) -> str:
    """The text of the command. Unless it shows ``everything``, its length does not grow with the videos."""
    if not results.is_dir():
        raise InputError(f"{shown(results)} is not a folder of results", cure="name the one that a run writes to")
    drivers, (recorded, written) = last_beats(results / RUN_LOCK), read_record(results)
    jobs = job_states(results, recorded, written, is_active=bool(drivers))
    jobs = reconciled_states(results, jobs, recorded, is_active=bool(drivers))
    lines = list(_summary(results, jobs, recorded, next(iter(drivers), "")))
    for state, most in MOST_ROWS.items():
        if own := [job for job in jobs if job.state == state]:
            stages = collections.Counter(job.stage for job in own).most_common()
            lines += ["", f"{len(own):,} {state}: {', '.join(f'{stage} {count:,}' for stage, count in stages)}"]
            lines += (f"  {line}" for line in _details(results, own, len(own) if everything else most, everything))
    lines += stopped_lines(results, {(job.video, job.name) for job in jobs if job.state == "running"}, everything)
    return "\n".join(map(shown, lines))


def _summary(results: Path, jobs: Sequence[JobState], recorded: Mapping[str, Any], driver: str) -> Iterator[str]:
    if driver:
        yield f"A run is using {results}: {driver}."
    else:
        is_unfinished = any(job.state in ("waiting", "failed") for job in jobs)
        yield f"No run is using {results}." + " Repeat its command to continue." * is_unfinished
    if videos := {job.video for job in jobs} - {""}:
        yield f"Videos done: {len(videos - {job.video for job in jobs if job.state != 'done'}):,} of {len(videos):,}."
    elif driver and "clips" in recorded:
        yield f"{recorded['clips']}."
    elif "totals" in recorded:
        from everypoint.dataset.summary import summary_lines  # which loads pyarrow

        yield from summary_lines(results, recorded["totals"])


def _details(results: Path, jobs: Sequence[JobState], most: int, everything: bool) -> Iterator[str]:
    """The lines for jobs of one state: a table with the fits first, the paths of running fits, and causes."""
    state, fits = jobs[0].state, [job for job in jobs if job.stage in FITS]
    if state == "waiting" and not everything:  # those that were interrupted have something to show
        fits = [job for job in fits if (results / job.log).exists()]
    listed = fits + [job for job in jobs if job.stage not in FITS and (everything or state == "running")]
    yield from _limited(_table([_row(results, job) for job in listed[:most]]), len(listed) - most)
    if state == "running" and (folders := [path for job in fits[:most] if (path := _fit_folder(results, job))]):
        yield f"Curves and snapshots: {some(folders, len(folders) if everything else 2)}"
    if state == "failed":
        causes = _causes(results, jobs)
        yield from _limited(causes[:most], len(causes) - most)


def _limited(lines: list[str], omitted: int) -> list[str]:
    return lines + [f"and {omitted:,} more, which --all shows"] * (omitted > 0)


def _table(rows: Sequence[Mapping[str, str]]) -> list[str]:
    """Aligned lines, without the columns that no row has."""
    widths = {name: max(len(name), *(len(row.get(name, "")) for row in rows)) for name in COLUMNS if rows}
    used = [name for name in COLUMNS if any(row.get(name) for row in rows)]
    rows = [dict(zip(used, used, strict=True)), *rows] if rows else []
    return ["  ".join(row.get(name, "").ljust(widths[name]) for name in used).rstrip() for row in rows]


def _row(results: Path, job: JobState) -> dict[str, str]:
    """The cells of a job."""
    log, row = text_of(results / job.log), {"video": job.video, "job": _label(job)}
    if job.state == "running":
        place = PLACE.search(log)
        return row | _progress(log) | {"where": (place[3] or f"{place['node']}, job {place['job']}") if place else ""}
    if job.stage not in FITS:
        return row
    row |= _progress(log, only="training") | {"left": ""}
    return row | _published(results / job.video, job) if job.state == "done" else row


def _progress(log: str, only: str = "") -> dict[str, str]:
    """The cells for the latest loop in a log, or for the latest with the label ``only``. Empty between two loops."""
    log = fit_link.LOGGED.split(log)[-1]  # one job may fit several windows
    loops = [found for found in PROGRESS.finditer(log) if not only or (found["loop"] == only and found["total"])]
    if not loops or not (last := loops[-1])["total"]:
        return {}
    cells = {"progress": f"{int(last['done']):,} of {int(last['total']):,} {last['unit']}", "left": last["left"]}
    patterns = {"error": ERROR, "AJ": SCORE} if last["loop"] == "training" else {}
    return cells | {name: values[-1] for name, pattern in patterns.items() if (values := pattern.findall(log))}


def _published(video: Path, job: JobState) -> dict[str, str]:
    """The cells that the results of a finished fit give. Its log may be that of a restore, or of other options."""
    cells = {}
    with contextlib.suppress(LookupError, TypeError, ValueError):
        if job.stage == "optimize":
            last = json.loads(text_of(video / "optimize" / job.name / "train.jsonl").splitlines()[-1])
            cells["progress"] = f"{last['step']:,} steps"
            cells["AJ"] = f"{100 * last['average_jaccard']:.1f}" if "average_jaccard" in last else ""
            cells["error"] = f"{last['error']:.2f} px"
    with contextlib.suppress(LookupError, TypeError, ValueError):  # no ground truth, or not scored yet
        metrics = json.loads(text_of(video / "evaluate" / job.name / "metrics.json"))
        cells["AJ"] = f"{100 * metrics['modes'][metrics['protocol']['query_modes'][0]]['average_jaccard']:.1f} (final)"
    return cells


def _label(job: JobState) -> str:
    return " ".join(filter(None, (job.stage, job.name, job.part.replace("of", " of "))))


def _fit_folder(results: Path, job: JobState) -> str:
    """Where a running fit writes its curve; empty until it trains."""
    if (link := fit_link.link_path(results / job.video, job.name, job.part)).is_symlink():
        return str(link)
    named = fit_link.LOGGED.findall(text_of(results / job.log))
    return named[-1] if named and Path(named[-1]).is_dir() else ""


def _causes(results: Path, jobs: Sequence[JobState]) -> list[str]:
    """One line per cause of failures, the most frequent first. Sentences may differ in their videos and numbers."""
    groups: dict[tuple[str, str], list[tuple[JobState, str]]] = {}
    for job in jobs:
        cause = recorded_cause(results / job.log) or "it left no message"
        groups.setdefault((job.stage, re.sub(r"\d+", "", cause.replace(job.video, ""))), []).append((job, cause))
    lines = []
    for (job, cause), *others in sorted(groups.values(), key=len, reverse=True):
        name = ", ".join(filter(None, (job.video, _label(job)))) + f" and {len(others):,} more" * bool(others)
        lines.append(f"{name}: {cause} (log: {results / job.log})")
    return lines
