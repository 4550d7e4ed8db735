"""A store that a group shares: permissions, entries that cannot be read, and damaged ones."""

import errno
import fcntl
import os
import shutil
import stat

import pytest

from everypoint.base.artifacts import read_errors
from everypoint.base.artifacts.runs import store as store_module
from everypoint.base.artifacts.runs.key import KEY_FILE, Key
from everypoint.base.artifacts.runs.store import Store
from everypoint.config.user import Config
from everypoint.errors import ConfigError, ResourceError
from everypoint.interfaces.commands.run.clean import clean
from tests.rights import needs_plain_rights

DIGEST = "0123456789abcdef0123"
FILES = {"model.pt": b"weights", "checkpoints/100.pt": b"state"}


@pytest.fixture
def store(tmp_path):
    (tmp_path / "store").mkdir()
    return Store(tmp_path / "store")


def made(folder):
    """Write a result with its key file, and return the key."""
    for name, content in FILES.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)
    key = Key(DIGEST).with_files(folder, FILES)
    key.save(folder / KEY_FILE)
    return key


def add(store, folder, **more):
    return store.add("optimize", made(folder), folder, **more)


def entries(store):
    return sorted(path.name for path in store.folder("optimize").iterdir())


@pytest.mark.parametrize("linked", [False, True])
@pytest.mark.parametrize(("umask", "root", "file"), [(0o077, 0o2775, 0o664), (0o027, 0o2770, 0o660), (0, 0o700, 0o600)])
def test_all_gets_the_permissions_of_the_store_under_any_umask(store, tmp_path, monkeypatch, umask, root, file, linked):
    monkeypatch.setattr(store_module, "LINK_BYTES", 1)
    store.root.chmod(root)
    former = os.umask(umask)
    try:
        store.register(tmp_path / "results")
        add(store, tmp_path / "results", may_link=linked)
    finally:
        os.umask(former)
    modes = {(path.is_dir(), stat.S_IMODE(path.stat().st_mode)) for path in store.root.rglob("*")}
    assert modes == {(True, root), (False, file)}
    assert (tmp_path / "results/model.pt").stat().st_nlink == 1 + linked


@needs_plain_rights
def test_a_large_result_can_be_replaced_even_if_an_earlier_release_has_made_it_read_only(store, tmp_path, monkeypatch):
    monkeypatch.setattr(store_module, "LINK_BYTES", 1)
    add(store, tmp_path / "first", may_link=True)
    assert os.access(tmp_path / "first/model.pt", os.W_OK)
    (store.entry("optimize", DIGEST) / "model.pt").chmod(0o444)
    assert store.copy_out("optimize", DIGEST, tmp_path / "second", may_link=True)
    assert os.access(tmp_path / "second/model.pt", os.W_OK)


@needs_plain_rights
@pytest.mark.parametrize("closed", ["", KEY_FILE, "model.pt", "checkpoints"])
def test_a_result_that_may_not_be_read_is_left_alone(store, tmp_path, caplog, closed):
    add(store, tmp_path / "theirs")
    path = store.entry("optimize", DIGEST) / closed
    path.chmod(0)
    assert store.copy_out("optimize", DIGEST, tmp_path / "mine") is None
    with pytest.raises(ResourceError, match="permissions"):
        add(store, tmp_path / "mine")
    assert "permission" in caplog.text
    assert "damaged" not in caplog.text
    path.chmod(0o700)
    assert entries(store) == [DIGEST]
    assert store.verified("optimize", DIGEST)


@pytest.mark.parametrize("damaged", [KEY_FILE, "model.pt"])
def test_an_intact_copy_replaces_a_damaged_one(store, tmp_path, damaged):
    assert add(store, tmp_path / "results")
    assert not add(store, tmp_path / "results")
    os.truncate(store.entry("optimize", DIGEST) / damaged, 2)
    assert add(store, tmp_path / "results")
    assert (store.entry("optimize", DIGEST) / "model.pt").read_bytes() == FILES["model.pt"]


@needs_plain_rights
@pytest.mark.parametrize("is_damaged", [False, True])
def test_a_read_only_store_gives_what_is_intact(store, tmp_path, is_damaged):
    store.register(tmp_path / "theirs")
    add(store, tmp_path / "theirs")
    if is_damaged:
        os.truncate(store.entry("optimize", DIGEST) / "model.pt", 2)
    for folder in [store.root, *store.root.glob("**/")]:
        folder.chmod(0o555)
    store.register(tmp_path / "mine")
    with store.locked("optimize", DIGEST) as may_go_on:
        assert may_go_on
        assert (store.copy_out("optimize", DIGEST, tmp_path / "mine") is None) == is_damaged
    assert entries(store) == [DIGEST]


def test_restoring_onto_a_full_disk_advises_to_free_space(store, tmp_path, monkeypatch):
    def full(source, target):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), str(source), None, str(target))  # as shutil reports it

    add(store, tmp_path / "first")
    monkeypatch.setattr(shutil, "copyfile", full)
    with pytest.raises(ResourceError, match="free space"):
        store.copy_out("optimize", DIGEST, tmp_path / "second")


def test_a_lock_that_another_node_has_removed_is_opened_again(store, monkeypatch):
    errors, flock = [errno.EWOULDBLOCK, errno.ESTALE], fcntl.flock

    def on_nfs(file, how):
        if errors:
            raise OSError(errors.pop(0), "from the server")
        flock(file, how)

    monkeypatch.setattr(read_errors, "PAUSES_SECONDS", (0,))
    monkeypatch.setattr(fcntl, "flock", on_nfs)
    with store.locked("optimize", DIGEST) as is_held, store.locked("optimize", DIGEST, wait=False) as is_held_twice:
        assert (is_held, is_held_twice, errors) == (True, False, [])


def test_clean_deletes_what_a_killed_clean_has_left_but_no_folder_of_a_user(store, tmp_path):
    store.register(tmp_path / "results")
    add(store, tmp_path / "elsewhere")
    (store.entry("optimize", DIGEST) / KEY_FILE).unlink()
    (store.folder("optimize") / "notes").mkdir()
    clean(store.root)
    assert entries(store) == ["notes"]


@needs_plain_rights
def test_clean_keeps_the_entries_of_a_colleague_whose_key_files_may_not_be_read(store, tmp_path):
    store.register(tmp_path / "theirs")
    add(store, tmp_path / "theirs/clip/optimize/model")
    (tmp_path / "theirs/clip/optimize/model" / KEY_FILE).chmod(0)
    assert "cannot be read" in clean(store.root)
    assert entries(store) == [DIGEST]


@pytest.mark.parametrize("option", ["store", "results", "assets", "videos", "dataset"])
@pytest.mark.parametrize("written", ["$SCRATCH/work", "${SCRATCH}/work"])
def test_a_variable_in_a_path_is_expanded_or_refused(monkeypatch, option, written):
    monkeypatch.setenv("SCRATCH", "large-disk")
    assert getattr(Config(**{option: written}), option) == "large-disk/work"
    assert str(Store.of("results", written).root) == "large-disk/work"
    monkeypatch.setenv("SCRATCH", "")
    with pytest.raises(ValueError, match=r"SCRATCH\}? is not set"):
        Config(**{option: written})
    with pytest.raises(ConfigError, match="is not set"):
        Store.of("results", written)


@pytest.mark.parametrize("name", ["price in $US", "c$", "5$ clips", "$(date)"])
def test_a_folder_with_a_dollar_in_its_name_is_left_alone(tmp_path, name):
    (tmp_path / name).mkdir()
    assert Config(videos=str(tmp_path / name)).videos == str(tmp_path / name)
