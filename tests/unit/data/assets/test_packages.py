"""Files out of wheels: a local folder of packages stands for the registry; the client is the real one."""

import io
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest

from everypoint.data.assets import download
from everypoint.data.assets.fetch import fetch, fetch_asset
from everypoint.errors import AssetError, MissingPackageError
from tests.shared import ROOT
from tests.unit.data.assets.conftest import Server, an_asset, flipped, leftovers, payload, sha256

DATA = payload(50_000)
MEMBER = "tiny/weights/thing.bin"


@pytest.fixture
def shelf(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The only folder in which the package client looks."""
    folder = tmp_path / "shelf"
    folder.mkdir()
    monkeypatch.setenv("PIP_CONFIG_FILE", "/dev/null")
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(folder))
    monkeypatch.delenv("PIP_INDEX_URL", raising=False)
    monkeypatch.delenv("PIP_EXTRA_INDEX_URL", raising=False)
    return folder


def a_wheel(shelf: Path, data: bytes = DATA, *, requires_python: str = ">=3.8") -> Path:
    """A wheel of the package ``everypoint-tiny`` that holds one file and depends on a package that is nowhere."""
    wheel = shelf / "everypoint_tiny-1.0-py3-none-any.whl"
    about = "everypoint_tiny-1.0.dist-info"
    metadata = f"Metadata-Version: 2.1\nName: everypoint-tiny\nVersion: 1.0\nRequires-Python: {requires_python}\n"
    with zipfile.ZipFile(wheel, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr(MEMBER, data)
        archive.writestr(f"{about}/METADATA", metadata + "Requires-Dist: everypoint-nowhere\n")
        archive.writestr(f"{about}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        archive.writestr(f"{about}/RECORD", "")
    return wheel


def source(**changes: str) -> dict[str, str]:
    return {"package": "everypoint-tiny", "version": "1.0", "member": MEMBER, **changes}


@pytest.mark.slow
def test_a_member_is_taken_out_and_nothing_is_installed(shelf: Path, cache: Path) -> None:
    a_wheel(shelf, requires_python=">=99")  # only the file is wanted, so the Python version does not matter
    path = fetch_asset(an_asset(source(), data=DATA))
    assert path.read_bytes() == DATA
    assert leftovers(cache) == ["thing.bin"]
    assert not any((Path(folder) / "tiny").exists() for folder in sys.path if folder)


@pytest.mark.slow
def test_a_changed_member_is_refused(shelf: Path, cache: Path) -> None:
    a_wheel(shelf, flipped(DATA))
    with pytest.raises(AssetError, match=f"expected sha256 {sha256(DATA)}, got {sha256(flipped(DATA))}"):
        fetch_asset(an_asset(source(), data=DATA))
    assert leftovers(cache) == []


@pytest.mark.slow
def test_a_missing_member_and_a_missing_version_are_named(shelf: Path, cache: Path) -> None:
    a_wheel(shelf)
    with pytest.raises(AssetError, match=r"there is no tiny/other\.bin of the wheel everypoint-tiny 1\.0"):
        fetch_asset(an_asset(source(member="tiny/other.bin"), data=DATA))
    with pytest.raises(AssetError, match=r"No matching distribution found for everypoint-tiny==2\.0"):
        fetch_asset(an_asset(source(version="2.0"), data=DATA))


@pytest.mark.slow
def test_source_packages_are_never_run(
    shelf: Path, cache: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PIP_NO_BUILD_ISOLATION", "0")  # pip reads 0 as yes here: setup.py would run with our setuptools
    code = f"open({str(tmp_path / 'ran')!r}, 'w')\nfrom setuptools import setup\nsetup()\n".encode()
    with tarfile.open(shelf / "everypoint_tiny-1.0.tar.gz", "w:gz") as archive:
        info = tarfile.TarInfo("everypoint_tiny-1.0/setup.py")
        info.size = len(code)
        archive.addfile(info, io.BytesIO(code))
    with pytest.raises(AssetError, match=r"No matching distribution found for everypoint-tiny==1\.0"):
        fetch_asset(an_asset(source(), data=DATA))
    assert not (tmp_path / "ran").exists()


@pytest.mark.slow
def test_the_next_source_follows_an_unavailable_package(shelf: Path, server: Server, cache: Path) -> None:
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, "w") as opened:
        opened.writestr("models/thing.bin", DATA)
    server.files["/models.zip"] = archive.getvalue()
    zipped = {"url": server.url("/models.zip"), "member": "models/thing.bin"}
    assert fetch_asset(an_asset(source(), zipped, data=DATA)).read_bytes() == DATA
    assert leftovers(cache) == ["thing.bin"]


def test_a_damaged_zip_is_refused(server: Server, cache: Path) -> None:
    server.files["/models.zip"] = b"PK\x03\x04 and nothing more"
    with pytest.raises(AssetError, match="the zip file is damaged"):
        fetch_asset(an_asset({"url": server.url("/models.zip"), "member": "m"}, data=DATA))
    assert leftovers(cache) == []


def test_uv_replaces_a_missing_pip(monkeypatch: pytest.MonkeyPatch) -> None:
    assert download._pip() == [sys.executable, "-m", "pip"]
    monkeypatch.setattr(download.importlib.util, "find_spec", lambda name: None)
    monkeypatch.setattr(download.shutil, "which", lambda name: f"/usr/bin/{name}")
    assert download._pip() == ["/usr/bin/uv", "tool", "run", "pip"]
    monkeypatch.setattr(download.shutil, "which", lambda name: None)
    with pytest.raises(MissingPackageError, match="ensurepip"):
        download._pip()


@pytest.mark.parametrize("name", ["raft-things", "bikes"])
@pytest.mark.slow
def test_the_real_files_arrive(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """One download from the real package registry; the usual cache keeps the files."""
    monkeypatch.setenv("EVERYPOINT_REGISTRY", str(ROOT / "tests" / "registry.yaml"))
    try:
        assert fetch(name).is_file()
    except AssetError as error:
        if "wrong bytes" in str(error):
            raise
        pytest.skip(f"the package registry is not reachable: {error}")
