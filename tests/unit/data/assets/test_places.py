"""Where files come from and where they lie: the hub's mirrors and cache, substitutes, and each system's cache."""

import os
import subprocess
import sys

import pytest
import yaml

from everypoint.data.assets.fetch import fetch, fetch_asset, is_at_hand
from everypoint.errors import AssetError
from tests.shared import offline
from tests.unit.data.assets.conftest import an_asset, flipped, payload, sha256

DATA, COMMIT = payload(), "a" * 40
PATH = f"/lab/net/resolve/{COMMIT}/model.safetensors"
ON_HUB = an_asset(f"https://huggingface.co{PATH}", data=DATA)


def register(folder, monkeypatch, *items):
    entries = {item.name: item.model_dump(mode="json", exclude={"name"}) for item in items}
    (folder / "registry.yaml").write_text(yaml.safe_dump(entries))
    monkeypatch.setenv("EVERYPOINT_REGISTRY", str(folder / "registry.yaml"))


@pytest.fixture
def home(tmp_path, monkeypatch):
    for name in ("EVERYPOINT_ASSETS", "HF_HOME", "HF_HUB_CACHE"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "scratch"))
    return tmp_path / "home"


# ------------------------------------------------------------------------------------------------------------ hub


@pytest.fixture
def mirror(server, home, tmp_path, monkeypatch):
    """Fetches ``thing`` in a new process, since the hub's client reads its variables on import."""
    register(tmp_path, monkeypatch, ON_HUB)
    server.files[PATH], server.tokens = DATA, []

    def as_the_hub(handler, data):
        server.tokens.append(handler.headers.get("Authorization"))
        handler.answer(200, data, headers={"ETag": f'"{sha256(DATA)}"', "X-Repo-Commit": COMMIT})

    server.faults[PATH] = [as_the_hub] * 9

    def run(**variables):
        variables = {"HF_ENDPOINT": server.url(""), "HF_TOKEN": "made-up", "HF_HUB_OFFLINE": "0", **variables}
        command = [sys.executable, "-m", "everypoint", "assets", "fetch", "thing"]
        return subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, check=False)

    return run


@pytest.mark.slow
def test_a_mirror_gets_the_token_and_the_hubs_cache_is_shared(mirror, server, tmp_path):
    assert mirror().returncode == 0
    assert set(server.tokens) == {"Bearer made-up"}
    (shared,) = (tmp_path / "scratch" / "huggingface").rglob("model.safetensors")
    assert shared.samefile(tmp_path / "scratch" / "everypoint" / "thing" / "thing.bin")


@pytest.mark.slow
def test_a_named_folder_gets_the_only_copy(mirror, tmp_path):
    assert mirror(EVERYPOINT_ASSETS=str(tmp_path / "mine")).returncode == 0
    assert [path for path in tmp_path.rglob("*") if path.is_file() and path.stat().st_size == len(DATA)] == [
        tmp_path / "mine" / "thing" / "thing.bin"
    ]


@pytest.mark.slow
def test_a_damaged_copy_in_both_caches_is_downloaded_again(mirror, tmp_path):
    mirror()
    ours = tmp_path / "scratch" / "everypoint" / "thing" / "thing.bin"
    ours.write_bytes(flipped(DATA))
    assert mirror().returncode == 0
    assert ours.read_bytes() == DATA


@pytest.mark.slow
def test_what_the_hubs_client_gives_up_is_downloaded_from_the_same_mirror(mirror, server, tmp_path):
    """With the token, which the storage that the mirror redirects to must not get."""

    def to_storage(handler, data):
        server.tokens.append(handler.headers.get("Authorization"))
        handler.answer(302, b"", headers={"Location": server.url("/storage").replace("127.0.0.1", "localhost")})

    server.files["/storage"], server.faults["/storage"] = DATA, server.faults[PATH]
    server.faults[PATH] = [lambda handler, data: None, to_storage]  # first the connection closes without an answer
    assert mirror().returncode == 0
    assert server.tokens == ["Bearer made-up", None]
    assert (tmp_path / "scratch" / "everypoint" / "thing" / "thing.bin").read_bytes() == DATA


def test_what_another_program_has_downloaded_needs_no_network(cache, tmp_path, no_network):
    with pytest.raises(AssetError, match="HF_HUB_OFFLINE is set"):
        fetch_asset(ON_HUB)
    assert not is_at_hand(ON_HUB)
    theirs = tmp_path / "hub" / "models--lab--net" / "snapshots" / COMMIT / "model.safetensors"
    theirs.parent.mkdir(parents=True)
    theirs.write_bytes(DATA)
    assert is_at_hand(ON_HUB)
    with offline():
        assert fetch_asset(ON_HUB).read_bytes() == DATA


# ---------------------------------------------------------------------------------------------------- substitutes


@pytest.fixture
def ported(server, cache, tmp_path, monkeypatch):
    """The asset ``thing``, whose first source is the same weights in another layout."""
    server.files |= {"/original": DATA, "/port": flipped(DATA)}
    port = an_asset(server.url("/port"), data=flipped(DATA), name="port")
    register(tmp_path, monkeypatch, port, an_asset({"asset": "port"}, server.url("/original"), data=DATA))


@pytest.mark.slow
def test_the_port_comes_first_and_is_found_again(ported, server, cache):
    assert fetch("thing") == fetch("thing") == cache / "port" / "thing.bin"
    assert server.seen == ["/port"]


@pytest.mark.slow
def test_the_original_follows_and_then_stays_valid(ported, server):
    port = server.files.pop("/port")
    assert fetch("thing").read_bytes() == DATA
    server.files["/port"] = port
    assert fetch("thing").read_bytes() == DATA
    assert server.seen == ["/port", "/original"]


# --------------------------------------------------------------------------------------------------------- folders


def test_files_go_into_the_systems_cache(server, home, tmp_path):
    server.files["/thing.bin"] = DATA
    new = fetch_asset(an_asset(server.url("/thing.bin"), data=DATA))
    assert new == tmp_path / "scratch" / "everypoint" / "thing" / "thing.bin"
