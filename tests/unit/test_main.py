"""The command line: discovery of commands, exit codes, quick start."""

import argparse
import json
import os
import re
import subprocess
import sys

import pytest

import everypoint
from everypoint import __main__ as main_module
from everypoint.config.presets import built_in_names
from everypoint.errors import InputError
from tests.shared import ROOT

PACKAGE = ROOT / "everypoint"
HEAVY = ("torch", "torchvision", "timm", "cv2", "matplotlib", "scipy", "pandas", "snakemake", "tensorboard", "jinja2")


@pytest.fixture
def command(monkeypatch):
    """Replace the commands of all rooms by one, ``go``, that does what the test says."""

    def install(run):
        def parser():
            root = argparse.ArgumentParser(prog="everypoint")
            root.add_subparsers(required=True).add_parser("go").set_defaults(run=run)
            return root

        monkeypatch.setattr(main_module, "parser", parser)

    return install


def fail(error):
    def run(_arguments):
        raise error

    return run


@pytest.mark.parametrize(("result", "code"), [(None, 0), (0, 0), (3, 3)])
def test_exit_code_is_the_commands(command, result, code):
    command(lambda _arguments: result)
    assert main_module.main(["go"]) == code


def test_expected_failure_is_one_line_and_1(command, capsys):
    command(fail(InputError("a.mp4 cannot be read", "it is empty", "remove it")))
    assert main_module.main(["go"]) == 1
    shown = capsys.readouterr()
    assert shown.err == "everypoint: a.mp4 cannot be read: it is empty; remove it.\n"
    assert shown.out == ""


def test_interrupt_is_130(command, capsys):
    command(fail(KeyboardInterrupt()))
    assert main_module.main(["go"]) == 130
    assert "Traceback" not in capsys.readouterr().err


def test_a_defect_keeps_its_traceback(command):
    command(fail(ZeroDivisionError("ours")))
    with pytest.raises(ZeroDivisionError, match="ours"):
        main_module.main(["go"])


def test_wrong_usage_is_2(capsys):
    with pytest.raises(SystemExit) as caught:
        main_module.main(["no-such-command"])
    assert caught.value.code == 2
    assert "no-such-command" in capsys.readouterr().err


def run_python(code: str) -> str:
    done = subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_version_and_reader_that_leaves():
    done = subprocess.run([sys.executable, "-m", "everypoint", "--version"], cwd=ROOT, capture_output=True, check=False)
    assert done.stdout.decode() == f"everypoint {everypoint.__version__}\n"
    code = (
        "import os, sys; from everypoint import __main__ as m; import argparse\n"
        "root = argparse.ArgumentParser(); sub = root.add_subparsers()\n"
        "sub.add_parser('go').set_defaults(run=lambda a: print('x' * 100_000))\n"
        "m.parser = lambda: root\n"
        "reader, writer = os.pipe(); os.dup2(writer, 1); os.close(writer); os.close(reader)\n"
        "sys.exit(m.main(['go']))"
    )
    left = subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, check=False)
    assert (left.returncode, left.stderr) == (0, "")


def test_every_room_with_commands_is_found():
    have = {".".join(path.relative_to(PACKAGE).with_suffix("").parts) for path in PACKAGE.rglob("cli.py")}
    assert have <= set(main_module.MODULES)


def test_help_and_every_package_import_without_heavy_modules():
    """A start that imports torch takes seconds; help, and packages by themselves, must not."""
    packages = [".".join(path.parent.relative_to(ROOT).parts) for path in PACKAGE.rglob("__init__.py")]
    packages.remove("everypoint.trackers.draft")  # it offers its tracker
    code = (
        f"import importlib, json, sys\nfor name in {packages!r}: importlib.import_module(name)\n"
        "from everypoint.__main__ import parser\nparser()\nprint(json.dumps(sorted(sys.modules)))"
    )
    loaded = set(json.loads(run_python(code)))
    assert sorted(loaded & set(HEAVY)) == []


def test_the_first_page_shows_everyday_commands_with_an_example(monkeypatch, capsys):
    monkeypatch.setattr(sys, "argv", ["everypoint"])
    with pytest.raises(SystemExit) as end:
        main_module.main()
    assert end.value.code == 0
    everyday, others = capsys.readouterr().out.split("\nOther commands:\n")
    examples = re.findall(r"^ {2}(\w+) +\S.*\n +(everypoint .*)$", everyday, re.MULTILINE)
    assert [name for name, _ in examples] == ["run", "init", "view", "export", "evaluate", "demo"]
    for _, example in examples:  # they are valid
        main_module.parser().parse_args(example.split()[1:])
    assert "render-scene" in others


@pytest.mark.slow
def test_a_locale_without_unicode_garbles_nothing(tmp_path):
    """Names and titles pass through file names, files and the terminal."""
    (tmp_path / "Größe.yaml").write_text("device: größer\n", encoding="utf-8")
    plain = {"LC_ALL": "C", "PYTHONCOERCECLOCALE": "0", "PYTHONUTF8": "0"}
    command = [sys.executable, "-m", "everypoint", "config", "check", "Größe.yaml"]
    done = subprocess.run(command, env=os.environ | plain, cwd=tmp_path, capture_output=True, check=False)
    assert done.stderr.decode().startswith("everypoint: Größe.yaml: device is 'größer', but")


def test_the_help_and_a_wrong_name_lead_to_the_presets(capsys):
    presets, _, tools = main_module.parser().format_help().partition("For developers:")
    assert all(f"\n  {name} " in presets for name in built_in_names())
    assert "render-heads" in tools
    assert main_module.main(["estimate", "videos", "--methods", "raft"]) == 1
    assert "did you mean 'omnimotion-raft'" in capsys.readouterr().err
