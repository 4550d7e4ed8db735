"""Presets are data: they load, share stages, and can be changed key by key."""

import re
from typing import ClassVar, Literal

import pytest

from everypoint.config.flow import Dis, FlowMethod
from everypoint.config.load import read_yaml
from everypoint.config.presets import FOLDER, load_preset, preset_names
from everypoint.config.trackers import parse_preset
from everypoint.errors import ConfigError
from tests.shared import ROOT


@pytest.mark.parametrize("name", preset_names())
def test_every_preset_is_valid_and_described(name):
    preset = load_preset(name)
    assert preset == parse_preset(read_yaml(FOLDER / f"{name}.yaml"))
    assert preset.description.endswith(".")


def test_the_key_all_changes_presets_that_have_it():
    overrides = {"all": {"flow": {"iterations": 7, "gaps": 3}}, "cadex": {"flow": {"iterations": 5}}}
    chain, model, trained = (load_preset(name, overrides) for name in ("chain", "cadex", "pips2"))
    assert (chain.flow.kind, chain.flow.gaps) == ("dis", 3)
    assert (model.flow.iterations, model.flow.gaps) == (5, 3)
    assert trained == load_preset("pips2")


def test_another_method_keeps_only_what_all_methods_of_its_stage_share():
    preset = load_preset("omnimotion", {"omnimotion": {"flow": {"kind": "dis", "quality": "fast"}}})
    assert preset.flow == Dis(gaps="all", quality="fast")
    assert load_preset("cadex", {"all": {"depth": {"kind": "constant"}}}).depth.kind == "constant"


def test_null_switches_a_section_off_and_all_switches_none_on():
    assert load_preset("cadex", {"cadex": {"sparse": {"mutual": None}}}).sparse.sources == {}
    assert load_preset("omnimotion", {"all": {"sparse": {"mutual": {"gap": 3}}}}).sparse.sources == {}
    assert list(load_preset("omnimotion", {"omnimotion": {"sparse": {"mutual": {}}}}).sparse.sources) == ["mutual"]


def test_a_method_of_another_package_is_found_by_its_class():
    class Still(FlowMethod):
        """No motion."""

        kind: Literal["still"] = "still"
        implementation: ClassVar[str] = "nowhere"

    assert load_preset("chain", {"chain": {"flow": {"kind": "still"}}}).flow == Still(gaps=(1,))


def test_an_unknown_preset_names_the_nearest():
    with pytest.raises(ConfigError, match="unknown preset 'quik', did you mean 'quick'"):
        load_preset("quik")


def test_loading_does_not_change_what_is_loaded_next():
    load_preset("cadex", {"cadex": {"flow": {"iterations": 7}}})
    assert load_preset("cadex").flow.iterations != 7


def test_the_page_for_users_of_the_published_programs_names_keys_that_exist():
    def has(values, first, *rest):
        return first in (values or {}) and (not rest or has(values[first], *rest))

    keys = re.findall(r"`((?:model|optimize|depth|sparse)\.[\w.]+)`", (ROOT / "docs/published.md").read_text())
    presets = [load_preset(name).model_dump() for name in ("omnimotion", "cadex")]
    assert len(keys) > 30
    assert [key for key in keys if not any(has(preset, *key.split(".")) for preset in presets)] == []
