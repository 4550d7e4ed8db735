"""Which suites CI chooses, and what ``.ci/run`` does with them. Mocks stand in for make and Python."""

import os
import re
import shutil
import subprocess
from fnmatch import filter as matching

import pytest

from tests import browser
from tests.shared import ROOT
from tests.suites import ALL, NEEDS, changed_paths, suites_for

pytestmark = pytest.mark.skipif(not all(map(shutil.which, ("git", "bash", "timeout"))), reason="needs CI's programs")
MAKE = """#!/bin/sh
echo "$* |$PYTEST_ADDOPTS browser=$EVERYPOINT_REQUIRE_BROWSER" >> calls
[ "$*" != "$FAILING" ] || exit 2
"""
PYTHON = '#!/bin/sh\n[ "$2" != tests.suites ] || echo "$SUITES"\n[ "$2" != "$FAILING" ]\n'
ALWAYS = ["venv", "check", "test", "test-all ONLY=slow"]
COMPUTING = [f"tests/unit/{name}" for name in ("correspondences", "motion", "supervision", "trackers")]
OTHER_SLOW = f"test-all ONLY=slow FOLDERS={' '.join(COMPUTING)}"


@pytest.mark.parametrize(
    ("paths", "suites"),
    [
        ("README.md tests/unit/data/video/decoding/test_cuts.py", set()),
        ("everypoint/trackers/chaining/drift.py pips_training/Snakefile", {"accuracy", "pips"}),
        ("tests/slurm/test_slurm.py tests/unit/interfaces/viewer/test_page.py", {"slurm", "browser"}),
        ("README.md requirements.lock", ALL),
        ("everypoint/base/artifacts/atomic.py", ALL),
        ("everypoint/unknown/new.py", ALL),
        ("tests/workflow/conftest.py", ALL),
        (".ci/run", ALL),
        ("", ALL),
    ],
)
def test_paths_choose_suites(paths, suites):
    assert suites_for(paths.split()) == suites


def test_the_table_names_only_suites_that_exist():
    assert {suite for _, suites in NEEDS for suite in suites.split()} == ALL


def test_changes_are_known_only_on_top_of_main(tmp_path):
    def git(words):
        command = ["git", "-c", "user.name=a", "-c", "user.email=a@b", "-c", "commit.gpgsign=false", *words.split()]
        subprocess.run(command, cwd=tmp_path, check=True, capture_output=True)

    git("init -b main")
    assert changed_paths(tmp_path) == []
    (tmp_path / "old.py").write_text("moved")
    git("add .")
    git("commit -m first")
    (tmp_path / "ä b.md").touch()
    assert changed_paths(tmp_path) == []
    git("switch -c work")
    git("mv old.py new.py")
    git("commit -m second")
    assert changed_paths(tmp_path) == ["new.py", "old.py", "ä b.md"]
    git("update-ref refs/remotes/origin/main HEAD")  # as in a fresh clone
    assert changed_paths(tmp_path) == []


def ci(folder, suites, failing=""):
    """The finished script, the arguments of its calls of make, and the options that pytest would get in each."""
    for name, text in {".ci/run": (ROOT / ".ci/run").read_text(), "make": MAKE, ".venv/bin/python": PYTHON}.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
        (folder / name).chmod(0o755)
    environment = {"PATH": f"{folder}:{os.environ['PATH']}", "SUITES": " ".join(suites), "FAILING": failing}
    done = subprocess.run([folder / ".ci/run"], env=environment, capture_output=True, text=True, check=False)
    return done, *zip(*(line.split(" |") for line in (folder / "calls").read_text().splitlines()), strict=True)


def test_all_suites_run_and_print_their_times(tmp_path):
    assert os.access(ROOT / ".ci/run", os.X_OK)
    done, goals, options = ci(tmp_path, ALL)
    assert (done.returncode, list(goals[:4])) == (0, ALWAYS)
    assert sorted(goals[4:]) == ["accuracy", OTHER_SLOW, "test-slurm", "test-windows"]
    assert all("--durations" in given for given in options)
    ignored = {goal: re.findall(r"--ignore\S*=(\S+)", given) for goal, given in zip(goals, options, strict=True)}
    assert {goal: folders for goal, folders in ignored.items() if folders} == {"test-all ONLY=slow": COMPUTING}
    assert all((ROOT / folder).is_dir() for folder in COMPUTING)
    assert all(re.search(rf"^ci: +\d+ s .*make {goal}$", done.stdout, re.MULTILINE) for goal in goals)


def test_the_quick_tests_always_run_whole(tmp_path):
    done, goals, options = ci(tmp_path, [])
    assert (done.returncode, list(goals)) == (0, [*ALWAYS, OTHER_SLOW])
    assert "--ignore" not in options[2]
    files = [path.as_posix() for path in (ROOT / "tests").rglob("test_*.py")]
    omitted = re.findall(r"--ignore-glob=(\S+)", options[3])
    assert len(omitted) == 4
    assert re.findall(r"--ignore-glob=(\S+)", options[4]) == omitted
    assert all(matching(files, pattern) for pattern in omitted)


@pytest.mark.parametrize(("goal", "tries"), [("check", 1), ("test", 1), ("accuracy", 1), ("test-slurm", 2)])
def test_a_failing_step_fails_the_run(tmp_path, goal, tries):
    done, goals, _ = ci(tmp_path, ALL, failing=goal)
    assert (done.returncode, goals.count(goal)) == (2, tries)


def test_a_failure_of_the_slow_tests_that_run_last_fails_the_run(tmp_path):
    done, goals, _ = ci(tmp_path, ALL, failing=OTHER_SLOW)
    assert (done.returncode, OTHER_SLOW in goals) == (2, True)


@pytest.mark.parametrize(
    ("module", "goal"), [("tests.windows.wine", "test-windows"), ("tests.slurm.cluster", "test-slurm")]
)
def test_a_machine_without_wine_or_slurm_passes(tmp_path, module, goal):
    done, goals, _ = ci(tmp_path, ALL, failing=module)
    assert (done.returncode, len(goals), goal in goals) == (0, 7, False)


@pytest.mark.parametrize(("failing", "required"), [("", "1"), ("tests.browser", "")])
def test_the_tests_require_a_browser_unless_none_can_be_installed(tmp_path, failing, required):
    done, _, options = ci(tmp_path, ALL, failing=failing)
    assert done.returncode == 0
    assert [given.rpartition("browser=")[2] for given in options[2:4]] == [required] * 2


def test_a_required_browser_is_not_skipped(monkeypatch):
    monkeypatch.setenv("PATH", "")
    monkeypatch.setenv(browser.REQUIRED, "1")
    with pytest.raises(pytest.fail.Exception, match="no browser"), browser.browser():
        pass


def test_root_runs_all_tests_but_those_of_the_cluster_without_its_rights_to_files(tmp_path):
    done, goals, _ = ci(tmp_path, ALL)
    restricted = set(re.findall(r"setpriv \S*-dac_override\S* make (.+)$", done.stdout, re.MULTILINE))
    assert restricted == (set(goals) - {"venv", "check", "test-slurm"} if os.geteuid() == 0 else set())
