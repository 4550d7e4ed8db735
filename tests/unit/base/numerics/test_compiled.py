"""The cache of machine code never gives old or foreign code, and its failures cost only time."""

import errno
import importlib
import os
import pkgutil
import runpy
import sys

import numba
import pytest
from numba.core import caching, codegen

import everypoint
from everypoint.base.numerics import compiled

HEAD = f"import numpy as np\nfrom {compiled.__name__} import compiled, inlined\n"
OTHER = """
FACTOR, TABLE, START, UNUSED = 2, np.array([10, 20]), 100, 1
@inlined
def callee(x, start=START):
    return x + start
"""
LOOP = """
import other
from other import FACTOR, callee
@compiled
def loop(x):
    return callee(FACTOR * x) + other.TABLE[1]
"""


@pytest.fixture
def start(tmp_path, monkeypatch):
    """Imports the loop as a new process would, after an edit of the module that it uses."""
    monkeypatch.setattr(numba.config, "CACHE_DIR", "")
    (tmp_path / "loops.py").write_text(HEAD + LOOP)

    def start(old="", new=""):
        (tmp_path / "other.py").write_text(HEAD + OTHER.replace(old, new))
        other = type(sys)("other")
        vars(other).update(runpy.run_path(str(tmp_path / "other.py")))
        monkeypatch.setitem(sys.modules, "other", other)
        monkeypatch.delitem(sys.modules, "loops", raising=False)
        return importlib.import_module("loops").loop

    monkeypatch.syspath_prepend(tmp_path)
    yield start
    sys.modules.pop("loops", None)


def is_cached(loop, x=1):
    assert loop(x) == 120 + 2 * x
    return bool(loop.stats.cache_hits)


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [("= 2,", "= 3,", 123), ("20]", "30]", 132), ("100", "200", 222), ("x + start", "start - x", 118)],
    ids=["constant", "array", "default", "callee"],
)
def test_a_change_in_another_file_takes_effect(start, tmp_path, old, new, expected):
    assert start()(1) == 122
    assert start(old, new)(1) == expected
    assert len(list(tmp_path.rglob("*.nbc"))) == 1


def test_an_unrelated_change_compiles_nothing(start):
    assert not is_cached(start())
    assert is_cached(start("100, 1\n", "100, 5\n# a comment\n"))


@pytest.mark.parametrize("files", ["*.nbi", "*.nbc"])
def test_an_emptied_file_is_replaced(start, tmp_path, files):
    start()(1)
    next(tmp_path.rglob(files)).write_bytes(b"")
    assert not is_cached(start())
    assert is_cached(start())


def test_a_full_quota_costs_only_the_cache(start, monkeypatch):
    def refuse(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(caching.IndexDataCacheFile, "_open_for_write", refuse)
    assert not is_cached(start())


@pytest.mark.slow
def test_processors_and_signatures_share_no_file(start, tmp_path, monkeypatch):
    """So two writers at once cannot give one's code the other's name."""
    start()(1)
    start()(1.0)
    with monkeypatch.context() as patch:
        patch.setattr(codegen.JITCPUCodegen, "magic_tuple", lambda self: ("another", "kind", "of node"))
        assert not is_cached(start())
    assert len(list(tmp_path.rglob("*.nbi"))) == 3
    assert is_cached(start())
    assert is_cached(start(), 1.0)


@pytest.mark.slow
def test_every_loop_has_a_hash_that_other_processes_can_repeat():
    """An object that is described by its address would compile the loop in every process."""
    root = everypoint.__path__
    names = [found.name for found in pkgutil.walk_packages(root, "everypoint.", onerror=lambda name: None)]
    users = [name for name in names if "\n@compiled" in importlib.util.find_spec(name).loader.get_source(name)]
    values = [value for name in users for value in vars(importlib.import_module(name)).values()]
    loops = [value for value in values if numba.extending.is_jitted(value)]
    assert len(loops) > 10
    for loop in loops:
        assert [part for part in compiled._parts(loop, set()) if " at 0x" in part] == [], loop


@pytest.mark.parametrize("home", ["writable", "read-only"])
def test_a_read_only_installation_uses_the_cache_that_it_came_with(start, tmp_path, monkeypatch, home):
    def ensure(locator):
        if home == "read-only" or locator.get_cache_path().endswith("__pycache__"):
            raise OSError(errno.EROFS, "Read-only file system")
        os.makedirs(locator.get_cache_path(), exist_ok=True)

    start()(1)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(caching._CacheLocator, "ensure_cache_path", ensure)
    assert is_cached(start())
    assert not is_cached(start(), 1.0)
