"""What ``everypoint check --slurm`` submits, and how it explains failures. tests/slurm runs it on a real SLURM."""

import json
import shlex
import subprocess
from pathlib import Path

import pytest

from everypoint.__main__ import main
from everypoint.commands.check import cluster

PROFILE = """latency-wait: 0
default-resources: {slurm_account: "'lab'", gres: "'gpu:a100-80gb:1'"}
"""


class Slurm:
    """Answers for its commands. ``job`` gets the arguments of a submitted command, and the path of its log."""

    def __init__(self):
        self.calls, self.refusal, self.queue = [], "", ""
        self.job = lambda arguments, log: main(arguments[arguments.index("check") :])

    def __call__(self, *command):
        self.calls.append(command)
        if command[0] == "sbatch" and not self.refusal:
            options = dict(word.split("=", 1) for word in command if "=" in word)
            self.job(shlex.split(options["--wrap"]), Path(options["--output"]))
        listed = "short|up|(null)\nbig|up|(null)\nbig|up|gpu:a100-80gb:4\nold|down|gpu:2\n"
        output = {"sinfo": listed, "sbatch": "7;site\n", "squeue": self.queue}.get(command[0], "")
        return subprocess.CompletedProcess(command, command[0] == "sbatch" and bool(self.refusal), output, self.refusal)


@pytest.fixture
def slurm(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EVERYPOINT_OFFLINE", "1")
    monkeypatch.setenv("EVERYPOINT_DEVICES", "")
    monkeypatch.setattr("torch.cuda.is_available", lambda: False)
    (folder := tmp_path / "profiles/slurm").mkdir(parents=True)
    (folder / "profile.v9+.yaml").write_text(PROFILE)
    (folder / "partitions.yaml").write_text("partitions: {short: {max_gpu: 0}}")
    monkeypatch.setattr(cluster, "_slurm", found := Slurm())
    yield found
    assert not list(tmp_path.glob(".everypoint-check-*"))


def check(capsys, *arguments):
    code = main(["check", "--stages", "matches", "--slurm", *arguments])
    return code, " ".join(capsys.readouterr().out.split())


def test_the_partitions_of_the_profile_are_checked_with_its_account(slurm, capsys):
    code, output = check(capsys)
    assert code == 0
    assert "ok short: submission job 7 with --mem=2000 --account=lab ok short: shared folder" in output
    assert "big:" not in output


def test_an_unedited_profile_means_every_partition_that_is_up(slurm, capsys):
    Path("profiles/slurm/partitions.yaml").write_text("partitions: {cpu: {max_gpu: 0}, gpu: {max_gpu: 8}}")
    code, output = check(capsys, "--account", "other")
    assert "SLURM offers no partition cpu, gpu; write yours into profiles/slurm/partitions.yaml: short, big" in output
    assert "big: submission job 7 with --gres=gpu:a100-80gb:1 --mem=8000 --account=other" in output
    assert "failed big: GPU the job has requested a GPU but sees none" in output
    assert code == 1


def test_a_partition_with_gpus_that_no_job_would_get(slurm, capsys):
    Path("profiles/slurm/partitions.yaml").write_text("partitions: {big: {max_runtime: 1d}}")
    assert "big: partitions no job gets its GPUs until you give it a max_gpu" in check(capsys)[1]


def test_a_refused_account(slurm, capsys):
    slurm.refusal = "sbatch: error: Batch job submission failed: Invalid account or account/partition combination"
    code, output = check(capsys)
    assert code == 1
    assert "account/partition combination; set slurm_account" in output


def test_a_working_directory_that_the_nodes_do_not_share(slurm, capsys):
    slurm.job = lambda *_: None
    assert "failed short: shared folder job 7 wrote nothing into" in check(capsys)[1]


def test_videos_that_the_nodes_do_not_share(slurm, capsys):
    Path("workflow_config.yaml").write_text("videos: local")
    Path("local").mkdir()
    job = slurm.job
    slurm.job = lambda *given: Path("local").rmdir() or job(*given)
    assert f"cannot see {Path.cwd() / 'local'};" in check(capsys)[1]


def test_an_installation_that_the_nodes_do_not_share(slurm, capsys):
    slurm.job = lambda _, log: log.write_text("slurm_script: 4: python: not found\n")
    assert "job 7 ended early: slurm_script: 4: python: not found; the nodes must be able to run" in check(capsys)[1]


def test_a_job_that_does_not_start_is_cancelled(slurm, capsys):
    slurm.job, slurm.queue = lambda *_: None, "6|RUNNING|None\n7|PENDING|Priority\n"
    assert "not checked: job 7 was cancelled while it waited (Priority)" in check(capsys, "--wait", "0")[1]
    assert slurm.calls[-1] == ("scancel", "7")


def test_a_job_that_hangs_keeps_its_failures(slurm, capsys, monkeypatch):
    def hang(arguments, _):
        result = {"findings": [["failed", "GPU", "it is broken", "", ""]]}
        cluster.result_path(Path(arguments[-1])).write_text(json.dumps(result))

    monkeypatch.setattr(cluster, "JOB_MINUTES", 0)
    slurm.job, slurm.queue = hang, "7|RUNNING|None\n"
    code, output = check(capsys, "--wait", "0")
    assert code == 1
    assert "it is broken" in output
    assert "job 7 was cancelled before it had finished" in output


def test_a_gres_without_a_gpu_does_not_replace_the_request_for_one(slurm, capsys):
    Path("profiles/slurm/profile.v9+.yaml").write_text(PROFILE.replace("gpu:a100-80gb:1", "lscratch:50"))
    assert "job 7 with --gres=lscratch:50 --gpus=1 --mem=8000" in check(capsys, "big")[1]


def test_a_misspelt_partition_submits_nothing(slurm, capsys):
    assert "did you mean 'short'" in check(capsys, "shrot")[1]
    assert [call[0] for call in slurm.calls] == ["sinfo"]
