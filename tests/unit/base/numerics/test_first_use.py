"""The notice and the second process of a first run."""

import pytest

import everypoint
from everypoint.base.numerics import first_use
from everypoint.trackers.alignment import patch_loops, precompile
from tests.unit.correspondences.flow.scenes import shifted_texture


def test_the_wait_is_explained_once(tmp_path, monkeypatch):
    notices = []
    monkeypatch.setattr(first_use, "listeners", [notices.append])
    first_use._announce.cache_clear()
    for module in ("one", "another"):
        first_use.begin_compiling(module, str(tmp_path))
    assert notices == [first_use.NOTICE]


@pytest.mark.slow
def test_templates_are_compiled_beside_the_flows(tmp_path, monkeypatch):
    monkeypatch.setattr(first_use, "processors", lambda: 2)
    monkeypatch.setattr(first_use, "_helpers", {})
    first_use.begin_compiling("everypoint.correspondences.flow.inverse_search", str(tmp_path))
    first_use.wait_for_helper("everypoint.trackers.alignment.patch_loops")
    assert [helper.returncode for helper in first_use._helpers.values()] == [0]


@pytest.mark.slow
def test_the_second_process_compiles_for_the_types_that_trackers_use():
    precompile.compile_alignment()
    compiled = list(patch_loops._align.signatures)
    everypoint.track(shifted_texture(3, (48, 64), (1, 0)), preset="draft", grid=10)
    assert patch_loops._align.signatures == compiled
