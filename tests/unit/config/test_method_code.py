"""Which edits of ``everypoint/motion/`` reach the keys of which fits and tracks."""

import ast
import functools
import os
import shutil
import subprocess
import sys
import time

import pytest

import everypoint
from everypoint.config.extensions import method_code
from everypoint.config.extensions.digest import _syntax
from everypoint.config.extensions.method_code import distrust_edited_code, fit_code, readout_code
from everypoint.config.models import FieldLosses, RayField
from everypoint.config.presets import load_preset
from tests.shared import ROOT

PRESETS = ("omnimotion", "omnimotion-lite", "omnimotion-fast", "cadex", "cadex-fast", "motion-model")
ON_MATCHES = {"omnimotion", "omnimotion-lite"}
ON_TRACKS = {"omnimotion-fast", "cadex-fast", "motion-model"}
METHOD = "everypoint/motion/omnimotion/method.py"


def digests():
    codes = {name: fit_code(load_preset(name)) for name in PRESETS} | {"tracks": readout_code()}
    return {name: code.digests() for name, code in codes.items()}


@pytest.fixture
def copy(tmp_path, monkeypatch):
    """A copy of ``everypoint/motion`` that a new process would read, and the digests of the original."""
    before, ignored = digests(), shutil.ignore_patterns("__pycache__")
    folder = shutil.copytree(ROOT / "everypoint/motion", tmp_path / "everypoint/motion", ignore=ignored)
    monkeypatch.setattr(everypoint, "__file__", str(tmp_path / "everypoint/__init__.py"))
    monkeypatch.setattr(method_code, "CHECKOUT", tmp_path)
    monkeypatch.setattr(method_code, "_known", {})
    monkeypatch.setattr(method_code, "_package", functools.cache(method_code._package.__wrapped__))
    return folder, before


@pytest.mark.slow
def test_a_job_takes_the_digests_of_its_driver_until_a_file_changes(copy, monkeypatch):
    folder, before = copy
    code = fit_code(load_preset("omnimotion"))
    method_code.pass_on_digests()
    with monkeypatch.context() as patch:
        patch.setattr(method_code, "module_digests", pytest.fail)
        assert code.digests() == before["omnimotion"]
    replace(folder / "omnimotion/method.py", '{"flow": losses.flow(', '{"flow": 9 * losses.flow(')
    method_code._known.clear()
    assert code.digests()[METHOD] != before["omnimotion"][METHOD]


def replace(file, old, new):
    text = file.read_text("utf-8")
    assert old in text
    file.write_text(text.replace(old, new), "utf-8")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "old", "new", "changed"),
    [
        ("omnimotion/method.py", '{"flow": losses.flow(', '{"flow": 2 * losses.flow(', ON_MATCHES),
        ("omnimotion/method.py", "(raw - 1)\n", "(raw - 2)\n", {*ON_MATCHES, "omnimotion-fast"}),
        ("omnimotion/variants/bijection.py", "= 0.1", "= 0.2", {"omnimotion-lite", "omnimotion-fast"}),
        ("cadex/losses.py", "OUTSIDE = 0.1", "OUTSIDE = 0.2", {"cadex"}),
        ("training/pairs.py", "u_swap < 0.5", "u_swap < 0.4", {*ON_MATCHES, "omnimotion-fast", "cadex"}),
        ("training/on_tracks.py", "BEHIND = 0.2", "BEHIND = 0.3", ON_TRACKS),
        ("inference/readout.py", "def model_tracks(", "MINE = 1\n\n\ndef model_tracks(", {"tracks"}),
    ],
)
def test_an_edit_changes_the_digest_of_its_file_for_those_who_use_it(file, old, new, changed, copy):
    folder, before = copy
    replace(folder / file, old, new)
    found = {(name, path) for name, now in digests().items() for path, _ in now.items() ^ before[name].items()}
    assert found == {(name, f"everypoint/motion/{file}") for name in changed}


@pytest.mark.slow
def test_comments_layout_unused_code_and_back_ends_change_nothing(copy):
    folder, before = copy
    for file in folder.rglob("*.py"):
        tree = ast.parse(file.read_bytes())
        is_backend = "backends" in file.parts
        file.write_text("" if is_backend else f"# A comment.\n{ast.unparse(tree)}\n", "utf-8")
    method = folder / "omnimotion/method.py"
    replace(method, "This file follows", "It follows")
    replace(method, "from everypoint.geometry import", "from everypoint.elsewhere import")
    replace(method, "NEAREST = 0.2\n", "UNUSED = 1\n")
    replace(method, "MODEL = OmniMotionModel\n", "MODEL = OmniMotionModel\nNEAREST = 0.2\n")
    assert digests() == before


def test_an_edited_default_counts_although_the_key_omits_defaults(monkeypatch):
    before = method_code._defaults_digest(RayField)
    monkeypatch.setattr(RayField.model_fields["losses"], "default", FieldLosses(colour=5))
    assert method_code._defaults_digest(RayField) != before


def test_a_plug_ins_kind_follows_the_built_in_code_that_it_extends():
    mine = type("Mine", (RayField,), {"__module__": "mine", "match_training": "mine", "implementation": "mine"})
    published = load_preset("omnimotion")
    assert mine().model_class(on_tracks=True) == "mine:MODEL"
    assert fit_code(published.model_copy(update={"model": mine()})) == fit_code(published)


@pytest.mark.slow
def test_a_file_that_is_saved_after_the_import_matches_no_stored_result(copy, monkeypatch, caplog):
    (folder, before), presets = copy, [load_preset("omnimotion"), load_preset("cadex")]
    monkeypatch.setattr(method_code, "IMPORTED_AT", (now := time.time()) - 1)
    for file in folder.rglob("*.py"):
        os.utime(file, (0, now if file == folder / "omnimotion/method.py" else 0))
    distrust_edited_code(presets)
    assert fit_code(presets[0]).digests()[METHOD] != before["omnimotion"][METHOD]
    assert fit_code(presets[1]).digests() == before["cadex"]
    assert f"{METHOD} was saved after" in caplog.text


def test_the_text_of_a_tree_is_the_same_in_every_python():
    (function,) = ast.parse("def f(x, /, y=0):\n    import z\n    return f'{x:.1f}', None").body
    assert _syntax(function) == (
        "FunctionDef(name='f',args=arguments(posonlyargs=[arg(arg='x')],args=[arg(arg='y')],defaults=[0]),"
        "body=[Import(names=[alias(name='z')]),"
        "Return(value=Tuple(elts=[JoinedStr(values=[FormattedValue(value=x,conversion=-1,"
        "format_spec=JoinedStr(values=['.1f']))]),None],ctx=Load()))])"
    )


@pytest.mark.slow
def test_the_digests_need_no_torch():
    code = """import sys
from everypoint.config.extensions.method_code import fit_code
from everypoint.config.presets import load_preset
assert fit_code(load_preset("omnimotion")).digests() and "torch" not in sys.modules"""
    subprocess.run([sys.executable, "-c", code], check=True)
