"""Chooses the test jobs: one per kind of request of the user's run, and one for each other partition."""

from collections.abc import Generator, Iterator, Mapping, Sequence
from typing import NamedTuple

from everypoint.errors import ResourceError, nearest, some
from everypoint.interfaces.commands.check.findings import Finding
from everypoint.interfaces.commands.check.profile import Profile
from everypoint.interfaces.commands.check.survey import Request, Survey
from everypoint.pipeline.plan.cluster.clients import run_client
from everypoint.pipeline.plan.cluster.messages import cure_for, one_line

RULE = "check"  # of a job that stands for none of the run
GPU_JOB_MB, CPU_JOB_MB = 8000, 2000  # what the checks themselves need
GPU_JOB_MINUTES, CPU_JOB_MINUTES = 30, 10


class Probe(NamedTuple):
    """A test job. If it is not ``needed``, the run has no such job, and its failures are only warnings."""

    name: str
    request: Request
    needed: bool


def offered_partitions() -> dict[str, bool]:
    """The partitions that are up, and whether each has GPUs."""
    listed = run_client("sinfo", "--all", "--noheader", "--format=%R|%a|%G")
    rows = [line.split("|") for line in listed.stdout.splitlines() if line.count("|") == 2]
    found: dict[str, bool] = {}
    for name, state, resources in rows:  # one row per kind of node
        if state == "up":
            found[name] = found.get(name, False) or "gpu" in resources
    if not found:
        why = one_line(listed.stderr)
        raise ResourceError("sinfo lists no partition", why, cure_for(why, "run this on a login node"))
    return found


def choose_probes(
    names: Sequence[str], offered: Mapping[str, bool], profile: Profile, run: Survey | None
) -> Generator[Finding, None, list[Probe]]:
    """Yield what is wrong with the partitions; returns the jobs for the named ones, or else for the profile's."""
    run = run or Survey({}, [], [], is_complete=False)
    yield from _partition_findings(names, offered, profile, run)
    absent = profile.max_gpus.keys() - offered.keys()
    requests = [one for one in run.requests if one.partition not in absent]
    requests = [one for one in requests if not names or set(names) & _used_by([one])]
    probes = [_probe(one, needed=True, among=requests) for one in requests]

    profile_fits_cluster = requests or (profile.max_gpus and not absent)
    covered = {request.partition for request in requests}
    for name in dict.fromkeys(names or (profile.max_gpus if profile_fits_cluster else offered)):
        if name not in offered or name in covered:
            continue
        if shared := [one for one in requests if name in _used_by([one])]:  # one of a job's several partitions
            probes.append(_probe(shared[0]._replace(rule=RULE, partition=name), needed=True))
        else:
            gpus = int(bool(profile.max_gpus.get(name, offered[name])))
            probes.append(_probe(Request(RULE, name, gpus), needed=bool(names) or not run.is_complete))
    return probes


def _used_by(requests: Sequence[Request]) -> set[str]:
    """The partitions in which these jobs may start."""
    return {name for request in requests for name in request.partition.split(",")}


def _partition_findings(
    names: Sequence[str], offered: Mapping[str, bool], profile: Profile, run: Survey
) -> Iterator[Finding]:
    """Compare the partitions of the profile and of the command line with those of the cluster."""
    file = profile.partitions_file
    if absent := [name for name in profile.max_gpus if name not in offered]:
        is_harmless = run.is_complete and _used_by(run.requests).isdisjoint(absent)
        text = f"SLURM offers no partition {some(absent, 4)}; write yours into {file}: {', '.join(offered)}"
        yield Finding("warning" if is_harmless else "failed", "partitions", text)
    wants_gpu = not run.is_complete or any(request.gpus for request in run.requests)
    if wants_gpu and any(offered.values()) and profile.max_gpus and not any(profile.max_gpus.values()):
        yield Finding("warning", "partitions", f"no job gets a GPU until a partition has a max_gpu in {file}")
    for name in names:
        if name not in offered:
            yield Finding("failed", "submission", f"no such partition is up; {nearest(name, offered)}", "", name)


def _probe(request: Request, *, needed: bool, among: Sequence[Request] = ()) -> Probe:
    """A job with this request and enough for the checks. It is named by its rule too if others share its partition."""
    name = request.partition or "default"
    if sum(other.partition == request.partition for other in among) > 1:
        name = f"{name}, {request.rule}"
    megabytes, minutes = (GPU_JOB_MB, GPU_JOB_MINUTES) if request.gpus else (CPU_JOB_MB, CPU_JOB_MINUTES)
    enough = request._replace(megabytes=max(request.megabytes, megabytes), minutes=max(request.minutes, minutes))
    return Probe(name, enough, needed)
