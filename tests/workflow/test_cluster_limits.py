"""Limits and advice of a driver, with commands that only play SLURM."""

import itertools

import pytest

from tests.fakes.slurm import history, install
from tests.workflow.conftest import add_scene

pytestmark = pytest.mark.slow
SLURM = ("--workflow-profile", "slurm", "--slurm-init-seconds-before-status-checks", "1")


@pytest.mark.parametrize("form", ["gres='gpu:1'", "slurm_extra='--gpus-per-node=1'"])
def test_the_limit_on_gpus_holds_however_the_site_requests_them(workspace, tmp_path, form):
    work = workspace(methods=["motion-model"])
    for name, scene in zip("ab", ("two_planes", "parallax"), strict=True):
        add_scene(work.videos, name, scene, frames=3, truth=False)
    work.finished("--until", "flow")
    flags = "--until", "matches", "--resources", "gpu=1", "--default-resources", form
    work.finished(*SLURM, *flags, environment=install(tmp_path, {"jobs": {}}))
    lives = sorted(life for job in history(tmp_path) for life in job["lives"])
    assert len(lives) == 2
    assert all(first[1] < second[0] for first, second in itertools.pairwise(lives))


def test_advice_after_a_killed_job_names_set_resources(workspace, tmp_path):
    work = workspace()
    add_scene(work.videos, "a", frames=3, truth=False)
    environment = install(tmp_path, {"jobs": {"rule_frames_wildcards_a": ["OUT_OF_MEMORY"]}})
    flags = "--until", "frames", "--retries", "0", "--set-resources", "frames:mem_mb=900"
    assert "raise mem_mb of frames in set-resources" in work.run(*SLURM, *flags, environment=environment).output


def test_a_profile_with_slurms_notation_is_refused(workspace):
    work = workspace()
    add_scene(work.videos, "a", frames=3, truth=False)
    (work.folder / "site").mkdir()
    (work.folder / "site/config.yaml").write_text("default-resources:\n  runtime: 4:00:00\n")
    run = work.run("-n", "--profile", "site", "--workflow-profile", "none")
    assert run.code
    assert "write 240, in minutes" in run.output


@pytest.mark.parametrize("own", ["profiles/default/config.yaml", "profiles/slurm/config.v8+.yaml"])
def test_init_hides_no_profile(workspace, own):
    work = workspace()
    (path := work.folder / own).parent.mkdir(parents=True)
    path.write_text("cores: 1\n")
    assert f"kept {own}" in work.command("init").stdout
    assert list(path.parent.iterdir()) == [path]
    assert len(list(work.folder.glob("profiles/*/profile.v9+.yaml"))) == 1
