"""What identifies a user's files between runs: their content, whatever their times say."""

import os
import shutil
import time
from pathlib import Path

import pytest

from everypoint.data.video.sources import content
from everypoint.data.video.sources.content import content_of

LONG_AGO = int((time.time() - 10_000) * 1e9)


def put(path: Path, data: bytes, changed: int = LONG_AGO) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)
    os.utime(path, ns=(changed, changed))


@pytest.fixture
def clip(tmp_path):
    """A folder of images without compression: their sizes say nothing."""
    for number in range(3):
        put(tmp_path / "clip" / f"{number}.bmp", bytes([number]) * 50)
    return tmp_path / "clip"


@pytest.fixture
def cache(tmp_path):
    return tmp_path / "cache"


@pytest.fixture
def read(monkeypatch):
    """Names of the files whose content was read, in any order."""
    names: list[str] = []
    hashed = content._hash
    monkeypatch.setattr(content, "_hash", lambda file: names.append(file.name) or hashed(file))
    return names


@pytest.mark.slow_repeats
@pytest.mark.parametrize("changed", [LONG_AGO, LONG_AGO - 10**12, None], ids=["equal", "earlier", "now"])
def test_another_file_of_equal_size_is_noticed_whatever_its_time(clip, cache, changed):
    """``cp -p`` brings the old time of modification along."""
    for path in (clip, clip / "1.bmp"):
        before = content_of([path], cache)
        put(clip / "1.bmp", b"9" * 50, changed or time.time_ns())
        after = content_of([path], cache)
        assert after != before
        assert content_of([path], cache) == after
        put(clip / "1.bmp", bytes([1]) * 50)
        assert content_of([path], cache) == before


def test_names_count_in_a_folder(clip, cache):
    before = content_of([clip], cache)
    (clip / "1.bmp").rename(clip / "3.bmp")
    assert content_of([clip], cache) != before


def test_a_touch_and_a_copy_change_nothing(clip, cache, tmp_path, read):
    before = content_of([clip], cache)
    read.clear()
    os.utime(clip / "1.bmp", ns=(LONG_AGO + 5, LONG_AGO + 5))
    assert content_of([clip], cache) == before
    assert len(read) == 3
    shutil.copytree(clip, tmp_path / "copy")
    assert content_of([tmp_path / "copy"], cache) == before


def test_what_did_not_change_is_not_read_again(clip, cache, read):
    before = content_of([clip], cache)
    read.clear()
    assert content_of([clip], cache) == before
    assert read == []


def test_a_file_of_this_very_moment_is_read_again(clip, cache, read):
    """It could be overwritten within the same tick of the clock of its file system."""
    put(clip / "1.bmp", b"a" * 50, time.time_ns())
    content_of([clip], cache)
    read.clear()
    content_of([clip], cache)
    assert read


def test_every_byte_of_a_large_file_counts(tmp_path):
    data = bytearray(6_000_000)
    put(tmp_path / "a.mp4", data)
    before = content_of([tmp_path / "a.mp4"])
    data[70_000] = 1
    put(tmp_path / "a.mp4", data)
    assert content_of([tmp_path / "a.mp4"]) != before


def test_pipes_and_links_that_lead_nowhere_are_left_out(clip, cache):
    before = content_of([clip], cache)
    os.mkfifo(clip / "3.bmp")
    (clip / "4.bmp").symlink_to(clip / "nothing.bmp")
    (clip / "5.bmp").mkdir()
    assert content_of([clip], cache) == before
    assert content_of([clip / "3.bmp"], cache) == content_of([clip / "4.bmp"], cache)


def test_another_process_reads_only_what_a_damaged_cache_has_lost(clip, cache, read):
    before = [content_of([clip / name], cache) for name in ("0.bmp", "1.bmp")]
    (file,) = cache.iterdir()
    file.write_bytes(file.read_bytes()[:-9])
    content._cache_in.cache_clear()
    read.clear()
    assert [content_of([clip / name], cache) for name in ("0.bmp", "1.bmp")] == before
    assert read == ["1.bmp"]


def test_a_cache_that_cannot_be_written_costs_time_only(clip, tmp_path):
    (tmp_path / "cache").write_text("a file")
    assert content_of([clip], tmp_path / "cache") == content_of([clip])
