"""The registry: entries that are complete and safe, names that are found or suggested."""

import collections
import re
from pathlib import Path

import pytest
import yaml

from everypoint.data.assets.registry import (
    BUILT_IN,
    Asset,
    AssetSource,
    PackageSource,
    UrlSource,
    asset,
    load_registry,
    registry,
)
from everypoint.errors import AssetError, ConfigError
from tests.shared import ROOT
from tests.unit.data.assets.conftest import an_asset

# From the publishers' files, hashed independently.
KNOWN = {
    "raft-things": (21108000, "fcfa4125d6418f4de95d84aec20a3c5f4e205101715a79f193243c186ac9a7e1"),
    "raft-sintel": (21108000, "90630d2e7d488a0d3ccb5e8194524850c4c05c732ea4ff99799822c7fa5c5cbf"),
    "raft-kitti": (21108000, "b9d170362415e1a27bd8402ee966a3ddf0d60df9b2df2c0b4949f5ced490a9e6"),
    "raft-small": (3984814, "c7d41b9cc88442bb8aa911dbb33086dac55a226394b142937ff22d5578717332"),
    "xfeat": (6247949, "0f5187fd7bedd26c7fe6acc9685444493a165a35ecc087b33c2db3627f3ea10b"),
    "timm-dino-vits16": (86676340, "8d4795b8e4e327c6d841e15a2e3e6d88c45346256a43f8cdae8c26d92c806f7a"),
    "alltracker": (66005722, "ffd9ebcfb6d206d594b646999a150540f92c049cf9b2bf940facf7123f62aa1d"),
    "alltracker-tiny": (25236708, "43991b4fcee5bec0f828e7cc556ef3cfa379fc44874f56ccb531f59f5aaf234e"),
    "robotracker": (66004399, "d846b841b698a772bff681b7c1d5446f11ff5e9c4e0371bfa171190b1c7805b8"),
    "bikes": (509868, "91028f9d6c72cc8137d8bd05678bdfcf5ab7c8fd9d7b77de70ce7a3ade257bb5"),
}


def test_known_files_have_their_size_and_hash() -> None:
    assert {name: (registry()[name].bytes, registry()[name].sha256) for name in KNOWN} == KNOWN


def test_data_sets_and_weights_of_the_presets_are_there() -> None:
    names = {item.name for item in registry().values() if item.kind == "dataset"}
    assert names == {"tapvid-davis", "tapvid-rgb-stacking", "robotap", "tapvid-kinetics", "davis-2017-480p"}
    assert {"dino-vits16", "dinov2-vits14", "cotracker3-offline"} <= set(registry())


def test_every_entry_states_its_licence_and_non_commercial_ones_ask() -> None:
    for item in registry().values():
        assert item.licence_url, item.name
        assert item.needs_acceptance == ("-NC-" in item.licence), item.name


def test_hash_prefixes_are_those_of_the_file_names() -> None:
    """torch.hub's convention: name-<first 8 hex digits of sha256>.pth."""
    files = [item for item in registry().values() if item.name.startswith("torchvision-raft-")]
    assert len(files) == 8
    for item in files:
        assert item.file.endswith(f"-{item.sha256_prefix}.pth"), item.name


@pytest.mark.slow
def test_the_manual_names_the_weights_that_are_not_pinned() -> None:
    manual = (ROOT / "docs" / "weights.md").read_text(encoding="utf-8")
    weights = [item for item in load_registry(BUILT_IN).values() if item.kind == "weights"]
    following = {item.name for item in weights if any("/resolve/main/" in str(source) for source in item.sources)}
    unhashed = {item.name for item in weights if not (item.sha256 or item.sha256_prefix)}
    assert following <= unhashed  # else a new upload would break the download
    for row, names in (("none, fixed address", unhashed - following), ("none, branch `main`", following)):
        assert set(re.findall(r"`(.+?)`", re.search(rf"\| {row} \|(.*)", manual)[1])) == names


def test_no_name_appears_twice() -> None:
    """YAML readers keep the last of two equal keys without a word."""
    names = [line.split(":")[0] for line in BUILT_IN.read_text().splitlines() if line and line[0] not in " #"]
    assert [name for name, count in collections.Counter(names).items() if count > 1] == []
    assert names == list(registry())


def test_wheels_are_named_by_package_not_by_host() -> None:
    """pip knows its registry; the project does not name one. The file inside the wheel has a known hash."""
    for item in registry().values():
        for source in item.sources:
            if isinstance(source, UrlSource):
                assert not source.url.endswith(".whl")
            elif isinstance(source, PackageSource):
                assert item.sha256


def test_users_get_weights_from_their_publishers_only() -> None:
    for item in registry().values():
        assert item.kind != "weights" or not any(isinstance(source, PackageSource) for source in item.sources), (
            item.name
        )
    for name in ("raft-things", "raft-sintel", "raft-kitti", "raft-small"):
        first, second = asset(name).sources
        assert asset(first.asset).note.endswith(f"the authors' {name} in torchvision's layout")
        assert second.member == f"models/{name}.pth"


def test_the_registry_of_the_tests_differs_only_in_its_sources() -> None:
    for name, item in load_registry(ROOT / "tests" / "registry.yaml").items():
        assert item.model_dump(exclude={"sources"}) == asset(name).model_dump(exclude={"sources"})
        assert isinstance(item.sources[0], PackageSource)


def test_a_typo_names_the_nearest() -> None:
    with pytest.raises(AssetError, match="did you mean 'raft-things'"):
        asset("raft-thing")
    with pytest.raises(AssetError, match="known are"):
        asset("zzzzzzzz")


def test_the_file_name_is_taken_from_the_first_source() -> None:
    assert asset("tapvid-davis").file == "tapvid_davis.zip"
    assert an_asset({"package": "p", "version": "1", "member": "a/b.pth"}, file="").file == "b.pth"


@pytest.mark.parametrize(
    "change, complaint",
    [
        ({"sha": "0"}, "Extra inputs"),
        ({"sha256": "abc"}, "pattern"),
        ({"sha256": None, "sources": [{"url": "http://example.org/thing.bin"}]}, "https is needed"),
        ({"sources": [{"url": "file:///etc/passwd"}]}, "https is needed"),
        ({"sources": [{"url": "ftp://example.org/x"}]}, "https is needed"),
        ({"sources": []}, "at least 1 item"),
        ({"sources": [{"package": "--proxy=x", "version": "1", "member": "m"}]}, "pattern"),
        ({"file": "../thing.bin"}, "pattern"),
        ({"file": ".json"}, "pattern"),
        ({"kind": "dataset"}, "unpack"),
        ({"unpack": "csv"}, "unpack"),
        ({"licence": ""}, "at least 1 character"),
        ({"licence_url": "javascript:alert(1)"}, "https://"),
        ({"licence_url": None}, "licence_url or note"),
        ({"bytes": 0}, "greater than 0"),
    ],
)
def test_a_faulty_entry_is_named_with_its_key(tmp_path: Path, change: dict, complaint: str) -> None:
    entry = {**an_asset("https://example.org/thing.bin", data=b"x").model_dump(mode="json", exclude={"name"}), **change}
    file = tmp_path / "registry.yaml"
    file.write_text(yaml.safe_dump({"mine": entry}))
    with pytest.raises(ConfigError, match=f"asset mine in .*{complaint}"):
        load_registry(file)


@pytest.mark.parametrize("text", ["a: [", "- a", "a: 1", None])
def test_an_unreadable_registry_is_one_sentence(tmp_path: Path, text: str | None) -> None:
    file = tmp_path / "registry.yaml"
    if text is not None:
        file.write_text(text)
    with pytest.raises(ConfigError, match="the asset registry") as caught:
        load_registry(file)
    assert "\n" not in str(caught.value)


@pytest.mark.slow
def test_a_registry_of_ones_own_adds_and_replaces(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    entry = an_asset("https://example.org/mirror.pth", data=b"x").model_dump(mode="json", exclude={"name"})
    file = tmp_path / "registry.yaml"
    file.write_text(yaml.safe_dump({"mine": entry, "raft-things": entry}))
    monkeypatch.setenv("EVERYPOINT_REGISTRY", str(file))
    assert asset("mine").sources == (UrlSource(url="https://example.org/mirror.pth"),)
    assert asset("raft-things").file == "thing.bin"
    assert asset("bikes").bytes == 509868
    monkeypatch.delenv("EVERYPOINT_REGISTRY")
    assert isinstance(asset("raft-things"), Asset)
    assert isinstance(asset("raft-things").sources[0], AssetSource)
