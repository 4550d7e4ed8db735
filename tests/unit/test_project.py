"""The project's own files agree with each other: pins, lock, environments, package data, Makefile."""

import ast
import os
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
import yaml
from packaging.requirements import Requirement

from tests.guards import texts
from tests.shared import ROOT
from tests.unit.test_guards import tree_of
from tests.versions.__main__ import ENVIRONMENTS

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())
EXTRAS = PROJECT["project"]["optional-dependencies"]
REQUIREMENTS = [
    *PROJECT["project"]["dependencies"],
    *(line for extra in ("all", "dev", "slurm") for line in EXTRAS[extra]),
]
MODULES = {  # module -> the package that brings it, where the two differ in name
    "PIL": "pillow",
    "cv2": "opencv-python-headless",
    "huggingface_hub": "huggingface-hub",
    "imageio_ffmpeg": "imageio-ffmpeg",
    "markupsafe": "jinja2",  # the type of jinja2's escaped text, which it always brings
    "ruamel": "ruamel-yaml",
    "yaml": "pyyaml",
}


def normal(name: str) -> str:
    """A package name as registries compare them, without its extras."""
    return re.sub(r"[-_.]+", "-", name.split("[")[0]).lower()


def locked() -> dict[str, tuple[str, int]]:
    """Package -> (version, number of hashes) of requirements.lock."""
    entries = re.split(r"\n(?=[a-zA-Z0-9])", (ROOT / "requirements.lock").read_text())
    found = {}
    for entry in entries:
        if match := re.match(r"([A-Za-z0-9._-]+(?:\[[a-z,]+\])?)==(\S+)", entry):
            hashes = len(re.findall(r"--hash=sha256:[0-9a-f]{64}\b", entry))
            found.setdefault(normal(match[1]), (match[2], hashes))
    return found


def test_an_application_can_live_with_what_the_package_asks_for():
    for line in PROJECT["project"]["dependencies"]:
        kinds = {bound.operator for bound in Requirement(line).specifier}
        assert kinds in ({">="}, {">=", "<"}), f"{line}: give the lowest version that works, and pin nothing"


def test_lock_fits_the_requirements_and_has_a_hash_for_each_package():
    lock = locked()
    for requirement in map(Requirement, REQUIREMENTS):
        assert lock[normal(requirement.name)][0] in requirement.specifier, requirement
    assert [name for name, (_, hashes) in lock.items() if not hashes] == []
    assert len(lock) > 100  # what the requirements need is locked as well


def test_lock_names_no_registry():
    lock = (ROOT / "requirements.lock").read_text()
    assert list(texts.registry_hosts(lock)) == []
    assert "://" not in lock
    assert not re.search(r"^\s*-(?!-hash)", lock, re.MULTILINE)  # no pip option but hashes


def test_build_needs_only_what_is_locked():
    """The package is installed without build isolation: what builds it must be among the locked."""
    lock = locked()
    for requirement in map(Requirement, PROJECT["build-system"]["requires"]):
        assert str(requirement.specifier) == f"=={lock[requirement.name][0]}"


@pytest.mark.parametrize("path", sorted((ROOT / "envs").glob("*.yaml")), ids=lambda path: path.stem)
def test_environments_have_the_versions_of_the_lock(path):
    lock = locked()
    content = yaml.safe_load(path.read_text())
    pins = next(item for item in content["dependencies"] if isinstance(item, dict))["pip"]
    pins = [pin for pin in pins if not pin.startswith("git+")]
    assert pins == [f"{name}=={lock[name][0]}" for name in (pin.split("==")[0] for pin in pins)]
    minimum = PROJECT["project"]["requires-python"].removeprefix(">=")
    assert f"python={minimum}" in content["dependencies"]


def test_the_suites_for_other_versions_exist():
    """CI does not run them."""
    assert [path for one in ENVIRONMENTS.values() for path in one.suite if not (ROOT / path).exists()] == []


def test_environments_named_by_rules_exist():
    for rules in (*(ROOT / "rules").glob("*.smk"), ROOT / "pips_training" / "Snakefile"):
        for name in re.findall(r"envs/[\w.-]+", rules.read_text()):
            assert (ROOT / name).is_file(), f"{rules.name} names {name}"


@pytest.mark.slow
def test_every_import_is_a_declared_dependency():
    """Packages of the extra ``all`` are imported by ``require``, which names it, or where a type is meant."""
    declared = {normal(Requirement(line).name) for line in PROJECT["project"]["dependencies"]}
    extra = {normal(Requirement(line).name) for line in EXTRAS["all"]}
    required = set()
    for path in (ROOT / "everypoint").rglob("*.py"):
        text = path.read_text()
        required |= {normal(MODULES.get(name, name)) for name in re.findall(r'\brequire\("(\w+)', text)}
        for module in imported_modules(tree_of(path.relative_to(ROOT).as_posix())) - {
            *sys.stdlib_module_names,
            "everypoint",
            "cotracker",
        }:
            package = normal(MODULES.get(module, module))
            hosted = {Requirement(line).name for line in EXTRAS["napari"] if "napari_plugin" in path.parts}
            hosted |= {Requirement(line).name for line in EXTRAS["slurm"] if path.name == "partition_file.py"}
            hosted |= {"triton"} if "kernels" in path.parts else set()  # torch for CUDA brings its own version
            assert package in declared | hosted, f"{path.relative_to(ROOT)} imports {module}"
    assert required == extra


def imported_modules(tree: ast.Module) -> set[str]:
    """The first names of all modules that a file imports, inside functions too."""
    found = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            found |= {alias.name.split(".")[0] for alias in node.names}
        elif isinstance(node, ast.ImportFrom) and not node.level:
            found.add((node.module or "").split(".")[0])
    return found


# --------------------------------------------------------------------------------------------------- Makefile


def make(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run the Makefile in a copy of the few files that it looks at."""
    if shutil.which("make") is None:
        pytest.skip("make is not installed")
    for name in ("Makefile", ".python-version", "pyproject.toml", "requirements.lock", "requirements-cuda12.lock"):
        shutil.copy(ROOT / name, folder)
    return subprocess.run(["make", *arguments], cwd=folder, capture_output=True, text=True, check=False)


def test_help_lists_every_target(tmp_path):
    shown = make(tmp_path).stdout  # help is the default
    for target in ("demo", "test", "test-all", "check", "clean", "help"):
        assert re.search(rf"^  make {target} ", shown, re.MULTILINE), target


def test_the_torch_for_older_drivers_replaces_only_torch_and_is_remembered(tmp_path):
    def pins(*arguments):
        commands = make(tmp_path, "-n", "venv", *arguments).stdout.splitlines()
        subprocess.run(["bash", "-c", next(line for line in commands if "> .venv/all.lock" in line)], cwd=tmp_path)
        found = re.findall(
            r"^([a-z0-9]\S*)==(\S+).*\n +--hash", (tmp_path / ".venv/all.lock").read_text(), re.MULTILINE
        )
        assert len(found) == len(set(found))
        return set(found), "rm -rf .venv" in commands

    (tmp_path / ".venv").mkdir()
    (usual, cleared), (older, _) = pins(), pins("TORCH_CUDA=12")
    assert not cleared
    assert {("torch", locked()["torch"][0])} <= usual - older
    assert {("torch", "2.10.0"), ("nvidia-cuda-runtime-cu12", "12.8.90")} <= older - usual
    assert all(name.startswith(("torch", "triton", "nvidia-", "cuda-")) for name, _ in usual ^ older)
    (tmp_path / ".venv/stamp-cuda12").touch()
    os.utime(tmp_path / ".venv/stamp-cuda12", (0, 0))
    assert pins() == (older, False)
    assert pins("TORCH_CUDA=13") == (usual, True)
    assert "must be 12 or 13" in make(tmp_path, "venv", "TORCH_CUDA=cu126").stderr


def test_quick_and_slow_tests_are_selected_from_the_same_folders(tmp_path):
    """So CI, which runs the first two commands, runs each test of the third exactly once."""
    goals = (["test"], ["test-all", "ONLY=slow"], ["test-all", "ONLY="])
    commands = [re.search(r'(.* -m pytest .*) -m "(.*)"', make(tmp_path, "-n", *goal).stdout) for goal in goals]
    assert len({command[1] for command in commands}) == 1
    assert [command[2] for command in commands] == ["not slow", "slow", ""]


NEWER_PYTHON = """#!/bin/bash
case $1$2 in
--version) echo Python 3.15.1 ;;
-mvenv) mkdir -p "$4/bin" && cp "$0" "$4/bin/python" && cp "${0%/*}/../uv" "$4/bin/uv" ;;
-mpip) [[ $* = *--require-hashes* && $(grep -c == "${@: -1}") = 1 ]] && grep -q ^uv== "${@: -1}" ;;
*) exit 2 ;;
esac
"""
UV = """#!/bin/bash
case $1$2 in
pythonfind) [ "${@: -1}" = 3.14 ] && cat installed ;;
pythoninstall) [ "${@: -1}" = 3.14 ] && cp downloadable installed ;;
*) exit 2 ;;
esac
"""


def empty_venv(folder, compiler="true", **files):
    """Run the first step of `make venv` with only Python 3.15 on the path. `files` name the Pythons that uv knows."""
    (programs := folder / "bin").mkdir()
    for name in ("bash", "awk", "cat", "cp", "grep", "mkdir", "rm"):
        (programs / name).symlink_to(shutil.which(name))
    for path, text in {programs / "python3": NEWER_PYTHON, folder / "uv": UV}.items():
        path.write_text(text)
        path.chmod(0o755)
    for name, python in files.items():
        (folder / name).write_text(python)
    for name in (".python-version", "requirements.lock"):
        shutil.copy(ROOT / name, folder)
    command, environment = ["bash", ROOT / "envs/empty_venv.sh", "python3"], {"PATH": str(programs), "CC": compiler}
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)


@pytest.mark.slow
@pytest.mark.parametrize("known", ["installed", "downloadable"])
def test_uv_provides_the_missing_python(tmp_path, known):
    done = empty_venv(tmp_path, **{known: sys.executable})
    assert done.returncode == 0, done.stderr
    assert "version = 3.14." in (tmp_path / ".venv/pyvenv.cfg").read_text()
    assert not (tmp_path / "build/uv").exists()


@pytest.mark.parametrize(
    ("given", "cure"),
    [({}, "PYTHON=/path/to/python3.14"), ({"installed": sys.executable, "compiler": "no-gcc -O"}, "apt install gcc")],
)
def test_a_missing_python_or_compiler_gets_its_cure_and_nothing_is_made(tmp_path, given, cure):
    done = empty_venv(tmp_path, **given)
    assert done.returncode == 1
    assert cure in done.stderr.splitlines()[-1]
    assert not (tmp_path / ".venv").exists()


def test_clean_keeps_results_videos_and_the_environment(tmp_path):
    made = ("demo/results", "demo/videos", "src/__pycache__", ".pytest_cache")
    for name in ("results", "videos", ".snakemake", ".venv/bin", "assets-cache", *made):
        (tmp_path / name).mkdir(parents=True)
    assert make(tmp_path, "clean").returncode == 0
    left = {str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*") if path.is_dir()}
    assert left == {"results", "videos", ".snakemake", ".venv", ".venv/bin", "assets-cache", "demo", "src"}


def test_the_questions_quote_sentences_that_are_printed():
    """A title in quotation marks is what a user saw; an ellipsis stands for a name."""
    code = "\n".join(path.read_text() for path in (ROOT / "everypoint").rglob("*.py"))
    quoted = re.findall(r'^\*\*"(.+?)"\*\*', (ROOT / "docs" / "faq.md").read_text(), re.MULTILINE)
    assert quoted
    for title in quoted:
        pattern = ".+".join(re.escape(part) for part in title.split("..."))
        assert re.search(pattern, code), title
