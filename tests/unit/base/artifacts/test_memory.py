"""Free memory in containers and in jobs of a cluster, from files laid out as Linux does."""

from types import SimpleNamespace

import psutil
import pytest

from everypoint.base.artifacts.memory import free_memory

FULL = {"max": 8000, "current": 7900, "stat": "anon 900\nfile 7000\nshmem 500\ninactive_file 6000\nactive_file 500"}
OLD = {"limit_in_bytes": 8000, "usage_in_bytes": 7900, "stat": "inactive_file 1\ntotal_inactive_file 6000"}


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "own, groups, free",
    [
        ("0::/", {"": FULL}, 6600),
        ("0::/job/step", {"": FULL, "job": {"max": 2000, "current": 300}, "job/step": {"max": "max"}}, 1700),
        ("4:memory:/job\n3:cpu:/other", {"memory/job": OLD}, 6100),
        ("0::/", {"": {"max": "max", "current": 5}}, 100 * 1024),
    ],
    ids=["cached files", "the limit of a job", "version 1", "no limit"],
)
def test_free_memory(own, groups, free, tmp_path, monkeypatch):
    monkeypatch.setattr(psutil, "virtual_memory", lambda: SimpleNamespace(total=10**9, available=100 * 1024))
    files = {f"sys/fs/cgroup/{group}/memory.{name}": of for group in groups for name, of in groups[group].items()}
    for name, text in (files | {"proc/self/cgroup": own}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    assert free_memory(tmp_path) == free


@pytest.mark.parametrize(
    ("data", "space", "free"), [(9000, "unlimited", 9000 - 2048), ("unlimited", 9000, 9000 - 5120)]
)
def test_the_limits_of_ulimit_count(data, space, free, tmp_path):
    (folder := tmp_path / "proc/self").mkdir(parents=True)
    limits = {"data size": data, "stack size": 8, "address space": space}
    (folder / "limits").write_text(
        "".join(f"Max {name:22}{soft!s:21}unlimited  bytes\n" for name, soft in limits.items())
    )
    (folder / "status").write_text("VmPeak:\t       7 kB\nVmSize:\t       5 kB\nVmData:\t       2 kB\n")
    assert free_memory(tmp_path) == free


def test_without_proc_not_all_memory_is_free(tmp_path):
    """As on macOS and Windows. This process alone uses more than 10 MB."""
    assert 0 < free_memory(tmp_path) < psutil.virtual_memory().total - 10**7
