"""What a real cluster does to a run: GPUs, the same bytes as a local run, and every way to be interrupted."""

import copy
import os
import signal
from collections import Counter

import pytest

from tests.slurm.cluster import GPUS, NODES, commands, descendants
from tests.slurm.conftest import VIDEOS, overrides
from tests.workflow.conftest import add_scene, log_text, sha256

pytestmark = pytest.mark.slurm
ONLY_FIT = "--until=optimize"


# ------------------------------------------------------------------------------------- three videos, with GPUs


@pytest.fixture(scope="module")
def three(workspace):
    """Three videos through a model with ``device: auto``, and the same on this machine alone."""
    folder, local = (workspace(methods=["motion-model"], overrides=overrides(100)) for _ in range(2))
    for name in VIDEOS:
        add_scene(folder.videos, name, frames=4, truth=name == "alpha")
        add_scene(local.videos, name, frames=4, truth=name == "alpha")
    local.finished()
    folder.first = folder.on_slurm()
    folder.local = local
    return folder


def test_every_stage_runs_once(three):
    rules = Counter(three.first.rules)
    each = dict.fromkeys(("frames", "queries", "flow", "matches", "optimize", "tracks"), 3)
    assert rules == {**each, "evaluate": 1, "report": 1}
    assert all(len(three.submissions(f"tracks {video} motion-model")) == 1 for video in VIDEOS)


def test_the_bytes_are_those_of_a_local_run(three):
    for video in VIDEOS:
        assert sha256(three.tracks(video, "motion-model")) == sha256(three.local.tracks(video, "motion-model"))


def test_stages_that_compute_on_gpus_ask_for_one_and_the_others_do_not(three):
    def asked(job):
        (number,) = three.submissions(job)
        shown = three.cluster.shown(number)
        return "gres:gpu:1" in shown, "Partition=gpu" in shown

    assert asked("frames alpha") == (False, False)
    assert asked("tracks alpha motion-model") == (True, True)


def test_concurrent_jobs_see_different_gpus(three):
    """The optimisations of three videos start together on two nodes: at least two of them share one."""
    places = [three.place(video, "optimize.motion-model") for video in VIDEOS]
    assert {gpus for _, _, gpus in places} <= {str(number) for number in range(GPUS)}, places
    assert len({(node, gpus) for _, node, gpus in places}) == 3, places
    assert len({node for _, node, _ in places}) < 3


def test_nothing_is_left_to_do(three):
    three.submit("-n", modules=None)
    assert three.succeeded().jobs == []


# --------------------------------------------------------------------- one run, and what happens to its jobs


@pytest.fixture(scope="module")
def storm(workspace, prepared, expected):
    """Three optimisations that are cancelled, killed and sent back, and a video that cannot be read."""
    folder = workspace(prepared)
    folder.configure(**folder.config, device="cpu")
    (folder.videos / "text.mp4").write_text("this is a text file\n" * 50)
    folder.submit()
    folder.before = {}
    jobs = {video: folder.job(f"optimize {video} motion-model") for video in VIDEOS}
    acts = {
        "alpha": lambda: folder.cluster.call("scancel", jobs["alpha"]),
        "beta": lambda: kill_script(folder, jobs["beta"]),
        "gamma": lambda: folder.cluster.call("scontrol", "requeue", jobs["gamma"]),
    }
    left = dict(acts)

    def strike() -> bool:
        for video in [video for video in left if folder.is_optimising(video)]:
            folder.before[video] = folder.steps_saved(video)[-1]
            left.pop(video)()
        return not left

    folder.until(strike, "the optimisations to be at work")
    folder.first = folder.wait()
    folder.tries = {job: folder.submissions(job) for job in sorted(set(folder.first.jobs))}
    return folder


def kill_script(folder, job: str) -> None:
    """kill -9 of what a job step runs: the stage itself, as the kernel does when memory is short."""
    os.kill(script_of(folder, job), signal.SIGKILL)


def script_of(folder, job: str) -> int:
    """The process of the stage that a job runs."""
    lines = dict(commands())
    step = folder.cluster.steps(job)["0"]
    (script,) = [pid for pid in descendants(step) if " -m everypoint stage " in lines.get(pid, "")]
    return script


@pytest.mark.parametrize("video", VIDEOS)
def test_the_tracks_are_those_of_an_undisturbed_run(storm, expected, video):
    assert sha256(storm.tracks(video, "motion-model")) == expected[video], storm.told()


def test_only_the_disturbed_stage_is_done_again(storm):
    # gamma went back into the queue by itself: SLURM's second life of the same job
    jobs = Counter(storm.first.jobs)
    assert jobs["optimize alpha motion-model"] == jobs["optimize beta motion-model"] == 2, storm.told()
    assert jobs["optimize gamma motion-model"] == 1
    others = {job: count for job, count in jobs.items() if not job.startswith("optimize") and "text" not in job}
    assert others == {f"tracks {video} motion-model": 1 for video in VIDEOS}
    (number,) = storm.tries["optimize gamma motion-model"]
    assert "Restarts=1" in storm.cluster.shown(number)


@pytest.mark.parametrize("video", ["alpha", "gamma"])
def test_a_job_that_is_told_to_stop_saves_first(storm, video):
    assert storm.resumed_after(video) > storm.before[video]


def test_a_job_that_is_killed_goes_on_from_its_last_checkpoint(storm):
    assert storm.resumed_after("beta") >= storm.before["beta"]
    assert "SLURM job" in (storm.results / "beta" / "logs" / "optimize.motion-model.try1.log").read_text()


def test_a_bad_video_is_tried_once_and_stops_no_other(storm):
    assert storm.first.code == 1
    assert len(storm.tries["frames text"]) == 1, storm.told()
    assert storm.first.output.splitlines()[-1].startswith("text: frames failed: "), storm.first.output
    assert "text" in (storm.results / "report.html").read_text()


def test_on_the_cpu_nothing_asks_for_a_gpu(storm):
    for video in VIDEOS:
        (number,) = storm.tries[f"tracks {video} motion-model"]
        shown = storm.cluster.shown(number)
        assert "gpu:" not in shown
        assert "Partition=cpu" in shown


def test_without_the_bad_video_only_the_report_is_missing(storm):
    (storm.videos / "text.mp4").unlink()
    assert storm.on_slurm(modules=None).jobs == ["report"]


# ------------------------------------------------------------------------------------------ nodes and drivers


@pytest.fixture
def alone(workspace, prepared):
    """The first of the prepared videos."""
    folder = workspace(prepared)
    for video in VIDEOS[1:]:
        for path in (folder.videos / video).iterdir():
            path.unlink()
        (folder.videos / video).rmdir()
    return folder


def has_undisturbed_tracks(folder, expected) -> bool:
    """Finish a run of ``ONLY_FIT`` without SLURM, whose jobs start slowly, and compare its tracks."""
    jobs = [job.removeprefix("restore_") for job in folder.finished().jobs]  # a shared store may have the tracks
    assert jobs == ["report", "tracks alpha motion-model"]
    return sha256(folder.tracks("alpha", "motion-model")) == expected["alpha"]


def test_preempted_and_then_its_node_dies(alone, expected):
    """The job goes back into the queue both times, under the same number and without using up a try."""
    cluster = alone.cluster
    alone.submit(ONLY_FIT, "--slurm-partition-config", "spare.yaml")
    number = alone.job("optimize alpha motion-model")

    def node() -> str:
        return cluster.call("squeue", "-h", "-j", number, "-o", "%N").strip()

    alone.until(lambda: alone.is_optimising("alpha"), "the optimisation to be at work")
    before = alone.steps_saved("alpha")[-1]
    cluster.call("sbatch", "-p", "urgent", "-w", node(), "--exclusive", "-o", "/dev/null", "--wrap", "sleep 1")
    alone.until(
        lambda: (step := alone.resumed_after("alpha")) and alone.is_optimising("alpha", step), "its second life"
    )
    assert alone.resumed_after("alpha") > before
    dead = node()
    cluster.kill_node(dead)
    try:
        run = alone.succeeded()
    finally:
        cluster.start_node(dead)
    assert run.jobs == ["optimize alpha motion-model"]
    assert alone.submissions("optimize alpha motion-model") == [number]
    assert "Restarts=2" in cluster.shown(number)
    assert has_undisturbed_tracks(alone, expected)
    cluster.wait(lambda: cluster.idle() == set(NODES), 60, "the node to come back")


def test_a_training_that_is_preempted_without_a_grace_time_loses_no_step(alone, expected):
    """Its only checkpoint is the one that it saves on the signal, which SLURM sends to the step's task alone."""
    cluster, log = alone.cluster, alone.results / "alpha/logs/optimize.motion-model.log"
    changed = copy.deepcopy(alone.config["overrides"])
    changed["motion-model"]["optimize"]["checkpoint_seconds"] = 3600
    alone.configure(**alone.config | {"overrides": changed})
    alone.submit(ONLY_FIT, "--slurm-partition-config", "sudden.yaml", "--retries", "0")
    number = alone.job("optimize alpha motion-model")
    alone.until(lambda: "median error" in log_text(log), "the optimisation to be at work")
    assert not alone.steps_saved("alpha")
    node = cluster.call("squeue", "-h", "-j", number, "-o", "%N").strip()
    cluster.call("sbatch", "-p", "urgent", "-w", node, "--exclusive", "-o", "/dev/null", "--wrap", "true")
    alone.succeeded()
    assert alone.resumed_after("alpha") > 0
    assert alone.submissions("optimize alpha motion-model") == [number]
    assert "Restarts=1" in cluster.shown(number)
    assert has_undisturbed_tracks(alone, expected)


def test_the_controller_is_away_for_a_while(alone, expected):
    """Jobs run on without it, and the driver asks until it is back."""
    cluster = alone.cluster
    alone.configure(**alone.config, device="cpu")
    alone.submit(modules=None)
    number = alone.job("optimize alpha motion-model")
    alone.until(lambda: alone.is_optimising("alpha"), "the optimisation to be at work")
    cluster.kill_controller()
    try:
        alone.until(lambda: "SLURM does not answer" in alone.output, "the driver to ask in vain")
    finally:
        cluster.start_controller()
    run = alone.succeeded()
    assert run.jobs == ["optimize alpha motion-model", "report", "tracks alpha motion-model"]
    assert alone.submissions("optimize alpha motion-model") == [number]
    assert sha256(alone.tracks("alpha", "motion-model")) == expected["alpha"]


def test_the_driver_dies_and_its_job_lives_on(alone, expected):
    """The same command again: the new job waits for the old one, so that there are never two writers."""
    alone.submit(ONLY_FIT)
    old = alone.job("optimize alpha motion-model")
    alone.until(lambda: alone.is_optimising("alpha"), "the optimisation to be at work")
    alone.kill()
    os.kill(script_of(alone, old), signal.SIGSTOP)  # it shall not be done before the new one has begun
    alone.submit(ONLY_FIT)
    new = alone.job("optimize alpha motion-model")
    alone.until(lambda: "still running this job" in alone.told(), "the new job to meet the old one")
    assert old in {job for job, *_ in alone.cluster.jobs("running")}
    os.kill(script_of(alone, old), signal.SIGCONT)
    run = alone.succeeded()
    assert run.jobs == ["optimize alpha motion-model"]
    assert alone.submissions("optimize alpha motion-model") == [new]
    assert has_undisturbed_tracks(alone, expected)
    assert all("JobState=COMPLETED" in alone.cluster.shown(job) for job in (old, new))
    log = (alone.results / "alpha" / "logs" / "optimize.motion-model.log").read_text()
    assert "done by the process that this one has waited for" in log


def test_two_drivers_on_one_store_fit_once_although_a_job_is_preempted(workspace, alone, expected):
    """The second driver's job waits for the key, and then takes the model from the store."""
    alone.configure(**alone.config, store=str(alone.folder / "shared"), device="cpu")
    other, cluster = workspace(alone), alone.cluster
    alone.submit(ONLY_FIT, "--slurm-partition-config", "spare.yaml")
    number = alone.job("optimize alpha motion-model")
    alone.until(lambda: alone.is_optimising("alpha"), "the optimisation to be at work")
    node = cluster.call("squeue", "-h", "-j", number, "-o", "%N").strip()
    cluster.call("sbatch", "-p", "urgent", "-w", node, "--exclusive", "-o", "/dev/null", "--wrap", "true")
    alone.until(lambda: alone.resumed_after("alpha"), "its second life")
    os.kill(script := script_of(alone, number), signal.SIGSTOP)  # it shall not be done before the other has begun
    other.submit(ONLY_FIT)
    other.until(lambda: "another job is computing" in other.logs(), "the second job to wait")
    os.kill(script, signal.SIGCONT)
    for folder in (alone, other):
        folder.succeeded()
        assert has_undisturbed_tracks(folder, expected)
    assert "restored from" in log_text(other.results / "alpha/logs/optimize.motion-model.log")
    assert len(list(alone.folder.glob("shared/keys/optimize/*/model.pt"))) == 1


def test_interrupt_cancels_and_terminate_lets_finish(alone, expected):
    alone.submit()
    job = alone.job("optimize alpha motion-model")
    alone.until(lambda: alone.is_optimising("alpha"), "the optimisation to be at work")
    before = alone.steps_saved("alpha")[-1]
    alone.signal(signal.SIGINT)
    assert alone.wait().code != 0
    alone.cluster.wait(lambda: job not in {found for found, *_ in alone.cluster.jobs()}, 60, "the job to end")
    assert alone.steps_saved("alpha")[-1] > before
    assert not alone.tracks("alpha", "motion-model").exists()

    alone.submit()
    alone.until(lambda: alone.resumed_after("alpha") > before, "the optimisation to go on")
    alone.signal(signal.SIGTERM)
    run = alone.wait()
    assert run.code != 0
    assert run.jobs == ["optimize alpha motion-model"]
    assert (alone.results / "alpha" / "optimize" / "motion-model" / "model.pt").exists()

    alone.configure(**alone.config, device="cpu")
    assert alone.on_slurm(modules=None).jobs == ["report", "tracks alpha motion-model"]
    assert sha256(alone.tracks("alpha", "motion-model")) == expected["alpha"]


def test_no_process_is_left_behind(workspace, cluster):
    assert workspace.made, "this test looks at the runs of those before it"
    cluster.wait(lambda: not cluster.jobs(), 60, "the last jobs to end")
    assert {folder.folder.name: found for folder in workspace.made if (found := folder.processes())} == {}
