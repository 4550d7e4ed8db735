"""A hub that limits requests, and downloads from it that were killed."""

import time

import pytest

from everypoint.data.assets import web
from everypoint.data.assets.fetch import fetch_asset
from everypoint.errors import AssetError
from tests.unit.data.assets.conftest import sha256
from tests.unit.data.assets.test_places import COMMIT, DATA, ON_HUB, PATH


@pytest.fixture
def clock(server, monkeypatch):
    """The seconds slept so far. The server is a hub that refuses requests before the time ``server.opens``."""
    slept = []

    def answer(handler, data):
        if (left := server.opens - sum(slept)) > 0:
            handler.answer(429, b"", headers={"RateLimit": f'"resolvers";r=0;t={min(left, 300):.0f}'})
        else:
            handler.answer(200, data, headers={"ETag": f'"{sha256(DATA)}"', "X-Repo-Commit": COMMIT})

    server.files[PATH], server.faults[PATH], server.opens = DATA, [answer] * 99, 0
    template = server.url("/{repo_id}/resolve/{revision}/{filename}")
    for name, value in {"HUGGINGFACE_CO_URL_TEMPLATE": template, "HF_HUB_OFFLINE": False}.items():
        monkeypatch.setattr(f"huggingface_hub.constants.{name}", value)
    monkeypatch.setattr("huggingface_hub.constants.ENDPOINT", server.url(""))
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_DISABLE_TELEMETRY", True)
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_DISABLE_IMPLICIT_TOKEN", True)
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_ETAG_TIMEOUT", 1_500_000_000)  # as for a slow mirror
    monkeypatch.setattr(time, "sleep", slept.append)
    return slept


@pytest.mark.parametrize("resumed", [False, True])
def test_a_rate_limit_is_waited_for(server, clock, cache, resumed):
    server.opens = 200
    if resumed:  # by our own download
        (cache / "thing").mkdir(parents=True)
        web.partial_file(server.url(PATH), cache / "thing").write_bytes(DATA[:9])
    assert fetch_asset(ON_HUB).read_bytes() == DATA
    assert sum(clock) == 201


def test_a_rate_limit_without_end_is_named(server, clock, cache):
    server.opens = 10**6
    with pytest.raises(AssetError, match="limits the number of requests.*hf auth login"):
        fetch_asset(ON_HUB)


def test_the_next_download_removes_what_a_killed_one_left(clock, cache):
    left = cache / "thing" / ".hub-abc" / "blobs" / "a.incomplete"
    left.parent.mkdir(parents=True)
    left.write_bytes(DATA)
    fetch_asset(ON_HUB)
    assert list(cache.rglob(".hub-*")) == []
