"""Tells Snakemake which jobs must run, by comparing the keys in the results with those that are wanted.

It needs only input functions. Snakemake takes a file that no job can make for a source. So the job of a current result
gets an input that never exists, and then no flag, record or time can make it run. The job of an outdated result gets an
input that is newer than its outputs. If the store has the result, a rule ``restore_STAGE`` copies it instead.
"""

from __future__ import annotations

import contextlib
import functools
import os
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.runs.key import EARLIER, KEY_FILE, Key, load_key
from everypoint.base.artifacts.runs.result import Result
from everypoint.base.artifacts.runs.store import is_intact
from everypoint.data.video.sources.content import cached_sha256
from everypoint.data.video.sources.recorded import SOURCES
from everypoint.errors import ResourceError, ends_with_a_sentence
from everypoint.pipeline.plan import changes
from everypoint.pipeline.plan.make import CACHE
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.rule_names import RESTORE, has_rule, our_name
from everypoint.pipeline.plan.rules import Output
from everypoint.pipeline.stages.framework.keyed import KeyedResult
from everypoint.pipeline.stages.framework.registry import all_stages

NEVER = f"{CACHE}/this-job-is-not-needed"
NOW = f"{CACHE}/key-has-changed"  # a folder, of which Snakemake compares no checksum


class Request(NamedTuple):
    """What Snakemake's command line asks for."""

    forced: Collection[str] = ()  # the names of our rules, and the absolute paths of files
    named: Collection[str] = ()  # likewise: those that the graph must contain
    selects_rules: bool = False
    describes: bool = False  # as --dag and --summary do, which need the whole graph
    writes: bool = False

    @classmethod
    def of(cls, workflow: Any, *, deletes: bool = False) -> Request:
        """That of a workflow that is building its graph. ``deletes`` stands for --delete-all-output."""

        def ours(names: Iterable[str]) -> set[str]:
            return {our_name(name).removesuffix("_part") or os.path.abspath(name) for name in names}

        asked, describes = workflow.dag_settings, workflow.execution_settings is None
        forced = ours([*asked.forcerun, *(asked.targets if asked.forcetargets else ())])
        forced |= {*all_stages(), "report"} if asked.forceall else set()
        forced |= {all_stages()[name].whole for name in forced & all_stages().keys()}
        selected = [*asked.until, *asked.omit_from]
        writes = deletes or not (describes or workflow.dryrun)
        return cls(forced, ours([*asked.targets, *selected]), bool(selected or asked.allowed_rules), describes, writes)


class Verdict(NamedTuple):
    """The state of one job's result."""

    found: Key | None = None  # the key of what its folder has
    has_files: bool = False
    is_valid: bool = False  # these files have the wanted key
    is_current: bool = False  # and none is missing
    is_stored: bool = False
    is_damaged: bool = False


class State:
    """Judges each result of a plan once. In a run, it first copies into the store what only the results have.

    Args:
        plan: of the run.
        workflow: Snakemake's.
        forced: in the process of a cluster job, what its driver has forced.
        deletes: whether Snakemake is about to delete all outputs.
    """

    def __init__(self, plan: Plan, workflow: Any, forced: Collection[str] = (), *, deletes: bool = False) -> None:
        self.plan, self._workflow, self._forced_by_driver, self._deletes = plan, workflow, forced, deletes
        self._verdicts: dict[tuple[str, str], Verdict] = {}
        self._store_has_stage = functools.cache(lambda stage: plan.store.folder(stage).is_dir())
        self._is_registered = False
        # Otherwise the Snakefile omits the rules restore_STAGE. They slow the planning, and only a driver runs them.
        has_results = plan.store.root.exists() or Path(plan.results, SOURCES).exists()
        self.may_restore = workflow.is_main_process and has_results

    @functools.cached_property
    def request(self) -> Request:
        """Snakemake knows it only after it has read the Snakefile."""
        if not self._workflow.is_main_process:
            return Request(self._forced_by_driver)
        return Request.of(self._workflow, deletes=self._deletes)

    # ------------------------------------------------------------------------------------------ input functions

    def trigger(self, stage: str, wildcards: Any, *, restoring: bool = False) -> dict[str, str]:
        """An extra input that steers a stage's rule, or with ``restoring`` the rule that restores its result.

        ``NEVER`` disables the rule, and a newer path forces it. Without either, it runs if an output is missing.
        At most one of the two rules is enabled.
        """
        if not self._workflow.is_main_process:
            return {}
        output, request = self.plan.output(stage, wildcards), self.request
        if output.step.stage.name != stage:  # the rule frames, for a long video
            return {"state": NEVER}
        verdict = self.verdict(output)
        is_named = bool(request.named) and _is_among(output, request.named)
        may_restore = (
            self.may_restore and has_rule(RESTORE + stage) and not (request.describes or request.selects_rules)
        )
        is_needed = request.describes or is_named or not verdict.is_current
        should_restore = verdict.is_stored and may_restore
        if not is_needed or restoring != should_restore:
            return {"state": NEVER}
        return {"state": self._newer_than(output.paths)} if verdict.has_files and not verdict.is_valid else {}

    def outdated(self, products: list[Result]) -> Sequence[str]:
        """One output of each job that these products need. Snakemake then spends no time on the other files."""
        if self.request.describes or self.request.named or not self._workflow.is_main_process:
            return products
        outputs = {file.job: self.plan.output(file.stage, file) for file in products}.values()
        jobs = (output for output in outputs if not self.verdict(output).is_current)
        return [min(output.paths, key=os.path.exists) for output in jobs]  # a missing one, if there is any

    def report_trigger(self, wildcards: Any = None) -> list[str]:
        """The further input of the report's job."""
        if not self._workflow.is_main_process:
            return []
        plan, request = self.plan, self.request
        paths = [f"{plan.results}/{name}" for name in plan.report_files()]
        if not any(map(os.path.exists, paths)):
            return []
        mentioned = {"report", *map(os.path.abspath, paths)}
        jobs = (plan.output(result.stage, result) for video in plan.videos.all_parts() for result in plan.made(video))
        is_current = (
            mentioned.isdisjoint(request.forced)
            and all(self.has_shots(video) for video in plan.videos.entries)
            and all(self.verdict(job).is_valid for job in jobs)
            and all(os.path.exists(file) for file in plan.products(plan.videos.all_parts()))
            and self._report().is_finished()
        )
        if not is_current:
            return [self._newer_than(paths)]
        return [] if request.describes or not mentioned.isdisjoint(request.named) else [NEVER]

    def has_shots(self, video: str) -> bool:
        """Whether a video is not split, or the list of its shots is current."""
        if not self.plan.videos.is_split(video):
            return True
        listing = self.plan.videos.path(video, "shots")
        if not self._workflow.is_main_process:
            return os.path.exists(f"{listing}/shots.json")
        return self.verdict(self.plan.output("shots", listing)).is_current

    def _newer_than(self, paths: Iterable[str]) -> str:
        """A path that is newer than these files. As an input, it makes Snakemake run their job."""
        now = os.path.getmtime(self._touched)
        for path in paths if self.request.writes else ():
            with contextlib.suppress(OSError):
                if os.path.getmtime(path) >= now:  # it comes from a machine whose clock is ahead
                    os.utime(path, (now - 2, now - 2))
        return self._touched

    @functools.cached_property
    def _touched(self) -> str:
        """``NOW``, whose time is that of the first call."""
        os.makedirs(NOW, exist_ok=True)
        os.utime(NOW)
        return NOW

    # ------------------------------------------------------------------------------------------------ parameters

    def keyed(self, stage: str, wildcards: Any, more_inputs: Iterable[Result] = ()) -> KeyedResult | None:
        """The parameter by which a job checks its inputs and records its result. A dry run reads no file for it."""
        if self._workflow.dryrun:
            return None
        plan = self.plan
        output = plan.output(stage, wildcards)
        inputs = [plan.output(of.stage, of) for of in (*plan.inputs_read(stage, wildcards), *more_inputs)]
        return plan.keyed(
            output,
            inputs={Path(of.key_file): plan.key(of).digest for of in inputs},
            expected=plan.expected_files(output.step),
            is_forced=self.is_forced(output),
            why=self.cause(output) if self._workflow.is_main_process else "",
        )

    def keyed_report(self, wildcards: Any = None) -> KeyedResult | None:
        """The same for the report."""
        return None if self._workflow.dryrun else self._report()

    def _report(self) -> KeyedResult:
        plan = self.plan
        made = [result for video in plan.videos.all_parts() for result in plan.made(video)]
        keys = [(of.video, of.inside, plan.key(plan.output(of.stage, of)).digest) for of in made]
        key = Key.of({"inputs": fingerprint_of(keys), **plan.report_parameters()}, {})
        return KeyedResult("report", key, Path(plan.results), plan.report_files(), key_name=f"report/{KEY_FILE}")

    # -------------------------------------------------------------------------------------------------- verdicts

    def verdict(self, output: Output) -> Verdict:
        """The state in which the run has found a result."""
        if (name := (output.folder, output.step.stage.name)) not in self._verdicts:
            with ends_with_a_sentence():
                self._verdicts[name] = self._judge(output)
        return self._verdicts[name]

    def is_forced(self, output: Output) -> bool:
        """Whether the user wants a result to be computed again, or one that it is made from."""
        if not (forced := self.request.forced):
            return False
        if output.step.stage.whole in forced or _is_among(output, forced):
            return True
        inputs = self.plan.inputs_read(output.step.stage.name, output.folder)
        return any(self.is_forced(self.plan.output(of.stage, of)) for of in inputs)

    def _judge(self, output: Output) -> Verdict:
        """Compare a result's key file with the wanted key. Results without a key may be adopted on the way."""
        plan, stage = self.plan, output.step.stage
        present = list(filter(os.path.exists, output.paths))
        may_be_stored = output.is_stored and self._store_has_stage(stage.name)
        if not (present or may_be_stored):  # so a dry run reads no new video
            return Verdict()
        wanted, found = plan.keyed(output), load_key(output.key_file)
        found = found or (self._adopt(output, wanted) if present else None)
        is_known = bool(found and found.files)
        is_whole = is_known and self._is_whole(wanted, found, present)
        if wanted.store and present:
            self._keep(output, wanted, found, is_whole=is_whole)
        if self.is_forced(output):
            return Verdict(found, bool(present))
        is_valid = is_whole and wanted.is_wanted(found)
        is_current = is_valid and len(present) == len(output.paths)
        is_stored = output.is_stored and plan.store.has(stage.name, wanted.key.digest)
        return Verdict(found, bool(present), is_valid, is_current, is_stored, is_known and not is_whole)

    def _is_whole(self, wanted: KeyedResult, found: Any, present: list[str]) -> bool:
        """Whether the key file lists these files, and the one that later stages read has not been changed."""
        if not wanted.outputs:
            return True
        if not all(os.path.basename(path) in found.files for path in present):
            return False
        first, is_large = wanted.folder / wanted.outputs[0], wanted.stage in ("features", "depth")  # checked when read
        if is_large or not (digest := found.files.get(first.name)) or not first.exists():
            return True
        return bool(cached_sha256(first, self.plan.videos.cache) == digest)

    def _keep(self, output: Output, wanted: KeyedResult, found: Key | None, *, is_whole: bool) -> None:
        """Copy a result into the store unless it is there, because Snakemake deletes outputs before a job starts."""
        store, is_unfinished = self.plan.store, found is not None and not found.files
        if not self.request.writes or (found and is_whole and store.has(wanted.stage, found.digest)):
            return
        if found and is_whole and is_intact(wanted.folder, found):
            key = found
        elif os.path.exists(output.paths[0]) and not (is_unfinished and wanted.relabel):
            key = wanted.with_files(Key(""))
            key = key._replace(digest=EARLIER + fingerprint_of(key.files)[:20])
        else:
            return
        try:
            wanted.add_to(store, key)
        except ResourceError:  # such as a read-only store, which is fine unless the run would replace this result
            if not (is_whole and wanted.is_wanted(found)) or self.request.forced or self._deletes:
                raise
        else:
            if not self._is_registered:
                self._register()

    def _adopt(self, output: Output, wanted: KeyedResult) -> Key | None:
        """Give its key to a result that another stage has made in the same way."""
        if not _has_all_frames(wanted):
            return None
        if not self.request.writes:
            return wanted.key._replace(files=dict.fromkeys(wanted.outputs or [KEY_FILE], ""))
        key = wanted.with_files(wanted.key)
        with contextlib.suppress(ResourceError):  # read-only results are adopted again by each run
            key.save(wanted.key_file)
        return key

    def prepare(self, outputs: Iterable[Output]) -> None:
        """Before the jobs of these results start: read their files, and tell the store which keys the run wants."""
        wanted = []
        for output in outputs:
            self.plan.expected_files(output.step)  # cluster jobs take the digests from their driver
            if output.is_stored:
                wanted.append(self.plan.key(output).digest)
        self._register(wanted)

    def _register(self, wanted: Iterable[str] = ()) -> None:
        self._is_registered = True
        with contextlib.suppress(ResourceError):  # a store that may only be read
            self.plan.store.register(Path(self.plan.results), wanted)

    def cause(self, output: Output) -> str:
        """Why the job of a result runs."""
        verdict = self.verdict(output)
        if not verdict.has_files:
            return changes.MISSING
        if self.is_forced(output):
            return changes.FORCED
        if verdict.is_valid or verdict.is_damaged:
            return changes.DAMAGED
        return changes.difference(verdict.found, self.plan.key(output))


def _has_all_frames(wanted: KeyedResult) -> bool:
    """Whether the stage frames has written what the stage extract would, before its video counted as long."""
    found = load_key(wanted.folder / KEY_FILE) if wanted.stage == "extract" else None
    return found is not None and wanted.is_wanted(found) and set(wanted.outputs) <= found.files.keys()


def _is_among(output: Output, names: Collection[str]) -> bool:
    return output.step.stage.name in names or any(os.path.abspath(path) in names for path in output.paths)
