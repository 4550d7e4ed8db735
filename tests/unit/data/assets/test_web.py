"""Downloads over a poor line: progress is never a failure, and never lost."""

import email.utils
import os
import socket
import time

import pytest

from everypoint.data.assets import web
from everypoint.data.assets.fetch import fetch_asset
from everypoint.errors import AssetError
from tests.unit.data.assets.conftest import an_asset, payload

DATA = payload()


def piece(length=None, tag='"one"'):
    """Answers as a server that knows ranges, and closes the connection after ``length`` bytes."""

    def answer(handler, data):
        ranged = "Range" in handler.headers and handler.headers.get("If-Range", tag) == tag
        start = int(handler.headers["Range"][6:-1]) if ranged else 0
        handler.server.starts = [*getattr(handler.server, "starts", []), start]
        handler.answer(206 if ranged else 200, data[start:], cut=length, headers={"ETag": tag})

    return answer


def busy(wait=""):
    return lambda handler, data: handler.answer(503, b"", headers={"Retry-After": wait})


@pytest.fixture
def item(server, cache):
    server.files["/thing.bin"] = DATA
    return an_asset(server.url("/thing.bin"))


def test_a_line_that_breaks_nine_times_brings_the_file(server, item):
    server.faults["/thing.bin"] = [piece(20_000)] * 10
    assert fetch_asset(item).read_bytes() == DATA
    assert server.starts == list(range(0, len(DATA), 20_000))


@pytest.mark.parametrize("changed", [False, True])
def test_the_next_run_continues_unless_the_file_has_changed(server, item, cache, changed):
    server.faults["/thing.bin"] = [piece(70_000), busy(), busy(), busy()]
    with pytest.raises(AssetError, match="continues after 70000 bytes"):
        fetch_asset(item)
    server.files["/thing.bin"] = data = payload(50_000, seed=1) if changed else DATA
    server.faults["/thing.bin"] = [piece(tag='"two"' if changed else '"one"')]
    assert fetch_asset(item).read_bytes() == data
    assert server.starts == [0, 0 if changed else 70_000]
    assert [path.name for path in cache.rglob(".*") if path.suffix != ".lock"] == []


def test_a_part_that_the_server_cannot_continue_is_dropped(server, item, cache):
    (cache / "thing").mkdir(parents=True)
    web.partial_file(server.url("/thing.bin"), cache / "thing").write_bytes(DATA + b"more")
    server.faults["/thing.bin"] = [lambda handler, data: handler.answer(416, b""), piece()]
    assert fetch_asset(item).read_bytes() == DATA


def test_a_server_is_given_the_time_that_it_requests(server, item, monkeypatch):
    pauses = []
    monkeypatch.setattr(web.time, "sleep", pauses.append)
    server.faults["/thing.bin"] = [busy("42"), busy(email.utils.formatdate(time.time() + 300, usegmt=True))]
    assert fetch_asset(item).read_bytes() == DATA
    assert pauses == [42, pytest.approx(300, abs=30)]  # the date is fixed before the requests


def test_a_server_that_requests_a_day_is_given_up(server, item):
    server.faults["/thing.bin"] = [busy("86400")]
    with pytest.raises(AssetError, match="503"):
        fetch_asset(item)


def test_a_socks_proxy_is_supported_and_an_unknown_kind_is_explained(server, item, tmp_path, monkeypatch):
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    with socket.socket() as proxy:  # a port of our own, which accepts nothing
        proxy.bind(("127.0.0.1", 0))
        monkeypatch.setenv("ALL_PROXY", f"socks://127.0.0.1:{proxy.getsockname()[1]}")
        with pytest.raises(AssetError, match="ALL_PROXY"):
            web.download_url(server.url("/thing.bin"), tmp_path / "thing", "thing")
        monkeypatch.setenv("ALL_PROXY", f"socks5://127.0.0.1:{proxy.getsockname()[1]}")
        assert fetch_asset(item).read_bytes() == DATA
