"""Downloads: the right bytes are published whole, and anything else is refused with the expected and actual hash."""

import logging
import os
import stat
from pathlib import Path

import pytest

from everypoint.data.assets import fetch, web
from everypoint.data.assets.fetch import fetch_asset
from everypoint.errors import AssetError, ResourceError
from tests.shared import offline
from tests.unit.data.assets.conftest import Handler, Server, an_asset, flipped, leftovers, payload, sha256

DATA = payload()
HTML = b"\n<!DOCTYPE html><html><body>Sign in to the network</body></html>"


def test_a_file_is_downloaded_checked_and_published(
    server: Server, cache: Path, caplog: pytest.LogCaptureFixture
) -> None:
    server.files["/thing.bin"] = DATA
    with caplog.at_level(logging.INFO, logger="everypoint.data.assets"):
        path = fetch_asset(an_asset(server.url("/thing.bin"), data=DATA))
    assert path == cache / "thing" / "thing.bin"
    assert path.read_bytes() == DATA
    assert leftovers(cache) == ["thing.bin"]
    assert "licence MIT (https://example.org/licence)" in caplog.text


def test_other_users_may_read_a_shared_cache(server: Server, cache: Path) -> None:
    server.files["/thing.bin"] = DATA
    old = os.umask(0o022)
    try:
        path = fetch_asset(an_asset(server.url("/thing.bin"), data=DATA))
    finally:
        os.umask(old)
    assert stat.S_IMODE(path.stat().st_mode) == 0o644


def test_a_cached_file_needs_no_connection(server: Server, cache: Path, request: pytest.FixtureRequest) -> None:
    server.files["/thing.bin"] = DATA
    item = an_asset(server.url("/thing.bin"), data=DATA)
    fetch_asset(item)
    request.getfixturevalue("no_network")
    assert fetch_asset(item).read_bytes() == DATA


def test_broken_connections_and_busy_servers_get_another_attempt(server: Server, cache: Path) -> None:
    server.files["/thing.bin"] = DATA
    server.faults["/thing.bin"] = [
        lambda handler, data: handler.answer(200, data, cut=70_000),
        lambda handler, data: handler.answer(503, b"busy"),
    ]
    assert fetch_asset(an_asset(server.url("/thing.bin"))).read_bytes() == DATA
    assert len(server.seen) == 3


def test_a_broken_download_goes_on_where_it_stopped(server: Server, cache: Path) -> None:
    server.files["/thing.bin"] = DATA

    def rest(handler: Handler, data: bytes) -> None:
        assert handler.headers["Range"] == "bytes=70000-"
        handler.answer(206, data[70_000:])

    server.faults["/thing.bin"] = [lambda handler, data: handler.answer(200, data, cut=70_000), rest]
    assert fetch_asset(an_asset(server.url("/thing.bin"), data=DATA)).read_bytes() == DATA
    assert len(server.seen) == 2


def test_a_connection_that_keeps_breaking_at_one_place_publishes_nothing(server: Server, cache: Path) -> None:
    server.files["/thing.bin"] = DATA
    server.faults["/thing.bin"] = [lambda handler, data: handler.answer(200, data, cut=70_000)] * 4
    with pytest.raises(AssetError, match="received 70000 bytes, expected 200000"):
        fetch_asset(an_asset(server.url("/thing.bin")))
    assert leftovers(cache) == []


def test_a_flipped_bit_is_refused_with_both_hashes(server: Server, cache: Path) -> None:
    server.files["/thing.bin"] = flipped(DATA)
    with pytest.raises(AssetError, match=f"expected sha256 {sha256(DATA)}, got {sha256(flipped(DATA))}"):
        fetch_asset(an_asset(server.url("/thing.bin"), data=DATA))
    assert leftovers(cache) == []


def test_a_web_page_is_refused_if_the_hash_is_unknown(server: Server, cache: Path) -> None:
    server.files["/thing.bin"] = HTML
    with pytest.raises(AssetError, match=r"expected thing\.bin, got a web page"):
        fetch_asset(an_asset(server.url("/thing.bin")))
    assert leftovers(cache) == []


def test_a_missing_file_is_not_requested_again(server: Server, cache: Path) -> None:
    with pytest.raises(AssetError, match="HTTP Error 404"):
        fetch_asset(an_asset(server.url("/thing.bin"), data=DATA))
    assert len(server.seen) == 1


def test_a_server_that_never_answers_is_given_up(server: Server, cache: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(web, "TIMEOUT", 0.1)
    server.faults["/thing.bin"] = [lambda handler, data: server.gate.wait()] * 3
    with pytest.raises(AssetError, match="timed out"):
        fetch_asset(an_asset(server.url("/thing.bin"), data=DATA))


def test_a_closed_port_is_one_sentence(server: Server, cache: Path) -> None:
    url = server.url("/thing.bin")
    server.socket.close()
    with pytest.raises(AssetError, match="could not be downloaded") as caught:
        fetch_asset(an_asset(url, data=DATA))
    assert f"put the file ({len(DATA)} bytes" in str(caught.value)
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize("first", [b"", flipped(DATA)])
def test_the_next_source_is_tried(server: Server, cache: Path, first: bytes) -> None:
    if first:
        server.files["/first"] = first
    server.files["/second"] = DATA
    path = fetch_asset(an_asset(server.url("/first"), server.url("/second"), data=DATA))
    assert path.read_bytes() == DATA


def test_the_error_has_the_reason_of_every_source(server: Server, cache: Path) -> None:
    server.files["/second"] = flipped(DATA)
    with pytest.raises(AssetError) as caught:
        fetch_asset(an_asset(server.url("/first"), server.url("/second"), data=DATA))
    assert "404" in str(caught.value)
    assert sha256(DATA) in str(caught.value)


# -------------------------------------------------------------------------------------------- damage in the cache


@pytest.mark.parametrize("known", [True, False])
def test_a_damaged_file_is_downloaded_again(server: Server, cache: Path, known: bool) -> None:
    """Without a hash in the registry, the one of the first download counts."""
    server.files["/thing.bin"] = DATA
    item = an_asset(server.url("/thing.bin"), data=DATA if known else None)
    fetch_asset(item).write_bytes(flipped(DATA))
    with pytest.raises(AssetError, match=f"expected sha256 {sha256(DATA)}, got {sha256(flipped(DATA))}"), offline():
        fetch_asset(item)
    assert fetch_asset(item).read_bytes() == DATA
    assert len(server.seen) == 2


def test_a_file_placed_by_hand_is_checked_and_used(cache: Path, no_network: None) -> None:
    item = an_asset("https://example.org/thing.bin", data=DATA)
    path = cache / "thing" / "thing.bin"
    path.parent.mkdir(parents=True)
    path.write_bytes(DATA)
    with offline():
        assert fetch_asset(item) == path
        path.write_bytes(flipped(DATA))
        with pytest.raises(AssetError, match="wrong bytes"):
            fetch_asset(item)


def test_an_asset_without_an_address_says_how_to_get_it(cache: Path, no_network: None) -> None:
    with pytest.raises(AssetError, match=r"run get_reference_model\.sh .*, and put it at .*pips2\.pth"):
        fetch.fetch("pips2")


def test_a_new_hash_in_the_registry_replaces_the_old_file(server: Server, cache: Path) -> None:
    server.files["/thing.bin"] = payload(seed=1)
    fetch_asset(an_asset(server.url("/thing.bin")))
    server.files["/thing.bin"] = DATA
    assert fetch_asset(an_asset(server.url("/thing.bin"), data=DATA)).read_bytes() == DATA


def test_an_unknown_hash_is_logged_and_a_new_download_is_trusted_again(
    server: Server, cache: Path, caplog: pytest.LogCaptureFixture
) -> None:
    server.files["/thing.bin"] = DATA
    item = an_asset(server.url("/thing.bin"))
    path = fetch_asset(item)
    assert f"trusting the file with sha256 {sha256(DATA)}" in caplog.text
    path.unlink()
    server.files["/thing.bin"] = flipped(DATA)
    assert fetch_asset(item).read_bytes() == flipped(DATA)
    with offline():
        assert fetch_asset(item) == path


def test_a_known_prefix_is_required(server: Server, cache: Path) -> None:
    server.files["/thing.bin"] = DATA
    good = an_asset(server.url("/thing.bin"), sha256_prefix=sha256(DATA)[:8])
    bad = an_asset(server.url("/thing.bin"), sha256_prefix="00000000", name="other")
    assert fetch_asset(good).read_bytes() == DATA
    with pytest.raises(AssetError, match=f"expected sha256 00000000, got {sha256(DATA)}"):
        fetch_asset(bad)


# ------------------------------------------------------------------------------------------ offline, licence, disk


@pytest.mark.parametrize("value", ["1", "true", "yes"])
def test_offline_and_missing_is_one_sentence_with_the_remedy(
    cache: Path, no_network: None, monkeypatch: pytest.MonkeyPatch, value: str
) -> None:
    monkeypatch.setenv("EVERYPOINT_OFFLINE", value)
    with pytest.raises(AssetError) as caught:
        fetch.fetch("raft-things")
    text = str(caught.value)
    assert "python -m everypoint assets fetch raft-things" in text
    assert "from https://download.pytorch.org/models/raft_large_C_T_V1-22a6c225.pth" in text
    assert str(cache / "torchvision-raft-large-things-v1" / "raft_large_C_T_V1-22a6c225.pth") in text
    assert "--methods draft" in text
    assert "\n" not in text
    assert not cache.exists()


@pytest.mark.slow_repeats
@pytest.mark.parametrize("value", ["", "0", "false"])
def test_offline_can_be_switched_off(server: Server, cache: Path, monkeypatch: pytest.MonkeyPatch, value: str) -> None:
    monkeypatch.setenv("EVERYPOINT_OFFLINE", value)
    server.files["/thing.bin"] = DATA
    assert fetch_asset(an_asset(server.url("/thing.bin"), data=DATA)).exists()


def test_a_limiting_licence_must_be_accepted_before_the_first_byte(server: Server, cache: Path) -> None:
    server.files["/thing.bin"] = DATA
    item = an_asset(server.url("/thing.bin"), data=DATA, needs_acceptance=True, licence="CC-BY-NC-4.0")
    with pytest.raises(AssetError, match=r"CC-BY-NC-4\.0 \(https://example.org/licence\).*--accept-licence"):
        fetch_asset(item)
    assert server.seen == []
    fetch_asset(item, accept_licence=True)
    assert fetch_asset(item).read_bytes() == DATA  # accepting once is enough


def test_a_full_disk_is_named_and_leaves_nothing(server: Server, cache: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    server.files["/thing.bin"] = DATA
    (cache / "thing").mkdir(parents=True)
    web.partial_file(server.url("/thing.bin"), cache / "thing").symlink_to("/dev/full")
    with pytest.raises(ResourceError, match="No space left"):
        fetch_asset(an_asset(server.url("/thing.bin"), data=DATA))
    assert len(server.seen) == 1
    assert leftovers(cache) == []


def test_a_cache_that_cannot_be_made_is_one_sentence(server: Server, tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(ResourceError, match="set EVERYPOINT_ASSETS"):
        fetch_asset(an_asset(server.url("/thing.bin"), data=DATA), tmp_path / "file" / "cache")


def test_a_path_or_a_name_locates_weights(cache: Path, tmp_path: Path, no_network: None) -> None:
    mine = tmp_path / "mine.pth"
    mine.write_bytes(b"PK")
    assert fetch.locate(str(mine)) == mine
    with pytest.raises(AssetError, match="does not exist"):
        fetch.locate(str(tmp_path / "other.pth"))
    with pytest.raises(AssetError, match="did you mean 'raft-sintel'"):
        fetch.locate("raft-sintl")
