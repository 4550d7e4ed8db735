"""A file among the results is deleted only if a run has recorded its present content."""

import logging
import os
import shutil

import numpy as np
import pytest

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import FolderWriter, sha256_of
from everypoint.base.artifacts.runs import records
from everypoint.base.artifacts.runs.key import KEY_FILE, Key
from everypoint.base.artifacts.runs.records import Records, entries_in, with_fingerprints
from everypoint.base.artifacts.runs.removal import remove
from everypoint.base.artifacts.runs.rewriting import RewrittenFiles
from everypoint.base.artifacts.video import write_video
from everypoint.errors import ResourceError
from tests.rights import needs_plain_rights
from tests.unit.pipeline.stages.test_queries import meta

KEYED = f"tracks/quick/.{'0' * 20}"


def result(folder, *, plans_verify=True, **texts):
    for name, text in texts.items():
        atomic.write_text(folder / name, text)
    with_fingerprints(Key("0" * 20), folder, texts, plans_verify=plans_verify).save(folder / KEY_FILE)
    return folder


def contents(folder):
    return {path.relative_to(folder).as_posix(): path.read_text() for path in folder.rglob("*") if path.is_file()}


def remove_result(folder, root):
    return remove([folder], Records.below(folder), root=root)


@pytest.mark.parametrize("plans_verify", [True, False])
def test_all_but_recorded_content_and_working_files_is_moved_aside_with_one_message(tmp_path, caplog, plans_verify):
    folder = result(tmp_path / KEYED, plans_verify=plans_verify, same="1", edited="2")
    own = {"edited": "3", "copy": "1", ".hidden": "4", "checkpoints/best.pt": "5", "scores.json": "7"}
    working = ("checkpoints/checkpoint-00000010.pt", f"unfinished-{'0' * 20}/state.npz", ".a.partial/b", ".DS_Store")
    for name, text in (own | dict.fromkeys(working, "6")).items():
        atomic.write_text(folder / name, text)
    remove_result(folder, tmp_path)
    assert contents(tmp_path) == {f"edited/tracks/quick/{name}": text for name, text in own.items()}
    assert not folder.exists()
    assert [record.levelno for record in caplog.records] == [logging.WARNING]


def test_each_edit_is_saved_once_and_none_replaces_another(tmp_path):
    for text in ("first", "first", "second"):
        (result(tmp_path / KEYED, table="computed") / "table").write_text(text)
        remove_result(tmp_path / KEYED, tmp_path)
    assert contents(tmp_path / "edited/tracks/quick") == {"table": "first", "table.2": "second"}


@pytest.mark.skipif(os.name == "nt", reason="links need a privilege")
def test_no_link_is_followed(tmp_path):
    outside, folder = result(tmp_path / "outside", table="1"), result(tmp_path / "clip" / KEYED, table="1")
    (folder / "link").symlink_to(outside)
    remove_result(folder, tmp_path / "clip")
    assert (tmp_path / "clip/edited/tracks/quick/link/table").samefile(outside / "table")


def test_a_large_file_is_read_only_if_its_size_or_time_has_changed(tmp_path, monkeypatch):
    monkeypatch.setattr(records, "LARGE_BYTES", 4)
    path, read = result(tmp_path, large="1234") / "large", []
    is_recorded = Records(entries_in(tmp_path), lambda file: read.append(file) or sha256_of(file))
    assert (is_recorded(path), read) == (True, [])
    os.utime(path, (1, 1))  # as in a copy
    assert (is_recorded(path), read) == (True, [path])
    path.write_text("4321")
    os.utime(path, (2, 2))
    assert not is_recorded(path)


def test_frames_and_published_folders_are_recognised_without_a_key_file(tmp_path):
    write_video(tmp_path / "frames", lambda keep: keep(np.zeros((4, 4, 3), np.uint8)) or meta(frames=1, size=(4, 4)))
    writer = FolderWriter(tmp_path / "flow", "")
    writer.add("0.npy", lambda path: atomic.write_text(path, "flow"))
    is_recorded = Records.of(tmp_path / "frames", writer.publish())
    paths = [tmp_path / "frames/frames.npy", tmp_path / "flow/0.npy"]
    assert all(map(is_recorded, paths))
    for path in paths:
        path.write_text("edited")
    assert not any(map(is_recorded, paths))


def test_the_records_of_earlier_releases_count(tmp_path):
    for name in ("listed", "carried"):
        atomic.write_text(tmp_path / "old" / name, name)
    carried = {sha256_of(tmp_path / "old/carried"): "carried"}
    Key("0", options={"written": carried}, files={"listed": ""}).save(tmp_path / "old" / KEY_FILE)
    remove_result(tmp_path / "old", tmp_path)
    assert contents(tmp_path) == {}


@needs_plain_rights
def test_the_key_file_outlasts_a_file_that_cannot_be_deleted(tmp_path):
    folder = result(tmp_path / KEYED, **{"closed/a": "1", "b": "2"})
    (folder / "closed").chmod(0o555)
    with pytest.raises(ResourceError):
        remove_result(folder, tmp_path)
    (folder / "closed").chmod(0o755)
    remove_result(folder, tmp_path)
    assert contents(tmp_path) == {}


def test_equal_tables_of_several_reports_stay_recognised(tmp_path):
    report = RewrittenFiles(tmp_path, tmp_path / "report")
    for experiment in ("a", "b", "a"):
        names = ["report/table.csv", f"report/experiments/{experiment}/table.csv"]
        with report.writing(names, experiment):
            for name in names:
                atomic.write_text(tmp_path / name, experiment)
    assert not (tmp_path / "report/edited").exists()
    shutil.copy(tmp_path / "report/table.csv", tmp_path / "report/experiments/a/mine.csv")
    report.withdraw(report.names)
    assert contents(tmp_path / "report/experiments") == {"a/mine.csv": "a"}
