"""Withdrawing, ``status`` and ``clean`` agree on what is current. Results are made up, so no job runs."""

import os
from argparse import Namespace
from pathlib import Path

import pytest

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.key import KEY_FILE
from everypoint.base.artifacts.runs.records import with_fingerprints
from everypoint.interfaces.commands.run.clean import clean
from everypoint.interfaces.commands.run.status import status
from everypoint.pipeline.plan import flags
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.recording import record_new_shots, record_plan
from everypoint.pipeline.plan.report_files import writing_report
from everypoint.pipeline.plan.results import claim
from everypoint.pipeline.plan.rules import report_key
from everypoint.pipeline.plan.withdrawal import withdraw_outdated
from everypoint.pipeline.stages.framework.keyed import owner_of
from everypoint.pipeline.stages.framework.publishing import publish

RESULTS, MODEL = Path("results"), ["motion-model"]
SPLIT = {"on_cut": "split"}


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    atomic.write_text("videos/clip.mp4", "")


def start(**keys):
    """Do what a run does before its first job, and return its plan and its record."""
    plan = make_plan({"methods": ["draft"], "overlay": {"enabled": False}} | keys, "my.yaml")
    claim(plan)
    withdraw_outdated(plan, record := record_plan(plan))
    return plan, record


def make(plan, job, text=""):
    folder, key = Path(plan.places.folder(job)), plan.places.key(job)._replace(owner=owner_of(job))
    for name in job.stage.outputs:
        atomic.write_text(folder / name, text or key.digest)
    with_fingerprints(key, folder, job.stage.outputs, plans_verify=True).save(folder / KEY_FILE)
    if job.stage.is_published:
        publish(folder, plan.store)


def run(shots=0, **keys):
    plan, record = start(**keys)
    if shots:
        make(plan, plan.step("clip", "shots"), f'{{"shots": {[[0, 2]] * shots}}}')
        record_new_shots(plan, record)
    for video in plan.videos.all_parts():
        for job in (job for name in plan.runs for job in plan.shown(video, name) if job.stage.name != "shots"):
            make(plan, job)
    with writing_report(plan, report_key(plan).digest):
        for name in plan.report_files:
            atomic.write_text(RESULTS / name, name)
    return plan


def published(pattern):
    return {path.parent.relative_to(RESULTS).as_posix() for path in RESULTS.glob(pattern)}


def test_a_preset_that_is_left_out_loses_only_what_was_made_from_changed_results():
    everything = {"clip/optimize/motion-model", "clip/tracks/motion-model", "clip/tracks/draft"}
    run(methods=MODEL)
    run()
    assert published("clip/[ot]*/[!.]*/.key.json") == everything
    run(queries={"grid": 3})
    assert published("clip/[ot]*/[!.]*/.key.json") == everything - {"clip/tracks/motion-model"}
    assert "Videos done: 1 of 1" in status(RESULTS)
    start(frames={"max_frames": 5})
    assert published("clip/[ot]*/[!.]*/.key.json") == set()
    clean(RESULTS)
    assert len(list(RESULTS.glob("clip/optimize/*/.*/model.pt"))) == 1


def test_status_counts_a_job_only_while_its_result_is_current():
    run()
    atomic.write_text(RESULTS / "clip/logs/tracks.draft.log", "2027 INFO everypoint.pipeline.jobs.job: done\n")
    assert "waiting" not in status(RESULTS)
    start(queries={"grid": 3})
    assert "Videos done: 0 of 1" in status(RESULTS)
    assert "\n4 waiting: publish 1, queries 1, tracks 1, report 1\n\n1 done: frames 1" in status(RESULTS)


def test_status_shows_a_failure_only_while_its_job_is_planned():
    start()
    atomic.write_json(RESULTS / "clip/logs/frames.error.json", {"sentence": "no frames"})
    assert "1 failed: frames 1" in status(RESULTS)
    run(1, frames=SPLIT)
    assert "failed" not in status(RESULTS)


def test_only_the_present_shots_have_results():
    for shots, keys, expected in [
        (0, {}, ["clip"]),
        (2, {"frames": SPLIT}, ["clip-shot01", "clip-shot02"]),
        (1, {"frames": SPLIT | {"start": 1}}, ["clip-shot01"]),
        (0, {}, ["clip"]),
    ]:
        run(shots, **keys)
        assert published("*/tracks/draft/tracks.csv") == {f"{name}/tracks/draft" for name in expected}
        assert "waiting" not in status(RESULTS)
    assert not list(RESULTS.rglob("edited"))


def test_until_is_refused_while_shots_are_unknown(monkeypatch):
    monkeypatch.setattr(flags, "our_name", str)  # no Snakefile has registered the rules
    plan, _ = start(frames=SPLIT)
    flags.check_until(Namespace(until=["shots"]), plan)
    with pytest.raises(SystemExit, match="first run with --until shots"):
        flags.check_until(Namespace(until=["tracks"]), plan)
    flags.check_until(Namespace(until=["tracks"]), run(1, frames=SPLIT))


def test_a_named_table_is_current_or_absent_even_after_another_experiment():
    run(table={"name": "main"})
    atomic.write_text(RESULTS / "report/experiments/main/videos/clip/mine.pdf", "")
    run(table={"name": "main"}, figures={"videos": []})
    assert [path.name for path in RESULTS.glob("report/experiments/main/videos/*/*")] == ["mine.pdf"]
    run(table={"name": "other"}, seed=1)
    assert published("report/experiments/*/table.tex") == {"report/experiments/main", "report/experiments/other"}
    start(table={"name": "main"}, seed=1)
    assert published("report/experiments/*/table.tex") == {"report/experiments/other"}
    run(table={"name": "other"}, seed=1)
    run(seed=1)
    assert published("report/**/table.tex") == {"report/experiments/other"}
    assert not (RESULTS / "report/edited").exists()


def test_a_checkpoint_stays_until_its_fit_is_planned_otherwise():
    plan, _ = start(methods=MODEL)
    checkpoint = Path(plan.places.folder(plan.step("clip", "optimize")), "checkpoints/checkpoint-00000010.pt")
    for path in (checkpoint, checkpoint.with_name("best.pt")):
        atomic.write_text(path, "state")
    for keys in ({}, {"frames": {"max_frames": 5}}):
        run(**keys)
        clean(RESULTS)
        assert checkpoint.exists()
    start(methods=MODEL, seed=1)
    assert "unfinished work" in clean(RESULTS)
    assert not checkpoint.exists()
    assert (RESULTS / "clip/edited/optimize/motion-model/checkpoints/best.pt").exists()


@pytest.mark.parametrize("dry_run", [True, False])
def test_clean_counts_the_bytes_that_the_disk_gets_back(dry_run):
    plan, _ = start()
    make(plan, plan.step("clip", "frames"), "0" * 2_000_000)
    assert os.stat(RESULTS / "clip/frames/frames.npy").st_nlink == 2
    assert clean(RESULTS, frames=True, dry_run=dry_run).endswith("decoded frames 2.0 MB.")
