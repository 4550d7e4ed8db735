"""A data set gives back what was written, to Python, torch, pandas and the commands."""

import pickle
import re

import numpy as np
import pyarrow.compute as pc
import pyarrow.parquet as pq
import pytest

import everypoint
from everypoint.__main__ import main
from everypoint.base.artifacts.stored_tracks import save_tracks
from everypoint.dataset import clip_tables, parquet, track_files
from everypoint.dataset.layout import Layout
from everypoint.dataset.summary import by_cause
from everypoint.errors import ArtifactError, InputError
from tests.shared import ROOT
from tests.unit.dataset.made import npz_bytes, random_tracks, write_shard

CLIPS = {"a": random_tracks("a", 3, 5), "b": random_tracks("b", 7, 2, extras=True), "c": random_tracks("c", 2, 1)}


@pytest.fixture
def results(tmp_path):
    write_shard(tmp_path, 0, {"a": CLIPS["a"], "bad": "bad.mp4 cannot be read.", "b": CLIPS["b"]})
    write_shard(tmp_path, 1, {"c": CLIPS["c"]})
    return tmp_path


def test_clips_by_name_and_number_have_the_bytes_that_were_written(results):
    dataset = pickle.loads(pickle.dumps(everypoint.open_dataset(results)))  # as for a spawned worker
    assert [npz_bytes(tracks) for tracks in dataset] == [npz_bytes(tracks) for tracks in CLIPS.values()]
    assert npz_bytes(dataset["b"]) == npz_bytes(dataset[np.int64(-2)]) == npz_bytes(CLIPS["b"])
    assert isinstance(dataset[0], everypoint.Tracks)
    with pytest.raises(IndexError):
        dataset[3]
    with pytest.raises(InputError, match="bad has no tracks: bad.mp4 cannot be read"):
        dataset["bad"]


def test_a_long_clip_has_several_row_groups(tmp_path, monkeypatch):
    monkeypatch.setattr(track_files, "ROWS_PER_GROUP", 6)
    write_shard(tmp_path, 0, CLIPS)
    assert list(map(npz_bytes, everypoint.open_dataset(tmp_path))) == list(map(npz_bytes, CLIPS.values()))


def test_filters_and_splits(results):
    dataset = everypoint.open_dataset(results)
    assert dataset.filter(pc.field("frames") > 2).names == ["a", "b"]
    assert dataset.filter(dataset.table["points"].to_numpy() < 3)[0].meta["video"] == "b"
    assert dataset.select(["c", "a"])["a"].xy.shape == (3, 5, 2)
    with pytest.raises(InputError, match=r"pass bool \[3\]"):
        dataset.filter([0, 1, 2])


def test_a_batch_is_padded(results):
    dataset = everypoint.open_dataset(results)
    clips = list(dataset)
    clips[0].xy[1, 2] = np.nan
    batch = dataset.collate(clips)
    assert batch["name"] == ["a", "b", "c"]
    assert batch["xy"].shape == (3, 7, 5, 2)
    assert batch["valid"].sum((1, 2)).tolist() == [14, 14, 2]
    assert np.array_equal(batch["xy"][1, :, :2], CLIPS["b"].xy)
    assert not batch["xy"][~batch["valid"]].any()
    assert not batch["visible"][~batch["valid"]].any()


def test_pandas_reads_the_folders(results):
    import pandas

    assert pandas.read_parquet(results / "clips" / "draft").status.tolist() == ["done", "failed", "done", "done"]
    rows = pandas.read_parquet(results / "tracks" / "draft").set_index(["name", "id", "t"])
    row = rows.loc["b", CLIPS["b"].query_ids[1], 4]
    assert [row.x, row.y, row.depth, row.object] == [*CLIPS["b"].xy[4, 1], CLIPS["b"].depth[4, 1], "car"]


def test_the_manual_explains_every_column():
    page = (ROOT / "docs" / "datasets.md").read_text().partition("## Schema")[2]
    named = [name for cell in re.findall(r"(?m)^\| (`.*?) \|", page) for name in re.findall(r"`(\w+)`", cell)]
    assert named == [*clip_tables.SCHEMA.names, *track_files.SCHEMA.names]


def test_an_open_data_set_outlives_a_later_run_but_never_mixes_clips(results):
    dataset = everypoint.open_dataset(results)
    write_shard(results, 0, {"new": CLIPS["c"], "a": random_tracks("other", 3, 5), "b": CLIPS["b"]})
    assert npz_bytes(dataset["b"]) == npz_bytes(CLIPS["b"])
    with pytest.raises(ArtifactError, match="open the data set again"):
        dataset["a"]


def test_a_flipped_bit_and_a_later_schema_are_refused(results, monkeypatch):
    path = results / "tracks" / "draft" / "00001-0.parquet"
    data = bytearray(path.read_bytes())
    chunk = pq.read_metadata(path).row_group(0).column(track_files.SCHEMA.names.index("x"))
    data[chunk.data_page_offset + chunk.total_compressed_size - 1] ^= 1
    path.write_bytes(data)
    with pytest.raises(ArtifactError, match="00001-0.parquet is damaged"):
        everypoint.open_dataset(results)["c"]
    monkeypatch.setattr(parquet, "SCHEMA_VERSION", 0)
    with pytest.raises(ArtifactError, match="update everypoint"):
        everypoint.open_dataset(results)


def test_one_of_several_presets_must_be_named(results):
    write_shard(results, 0, {"a": CLIPS["c"]}, "chain")
    assert len(everypoint.open_dataset(results, "chain")) == 1
    with pytest.raises(InputError, match="chain and draft"):
        everypoint.open_dataset(results)


def test_export_takes_one_clip(results, capsys):
    CLIPS["a"].save(results / "a.npz")
    assert main(["export", str(results), str(results / "1.csv"), "--format", "napari", "--clip", "a"]) == 0
    assert main(["export", str(results / "a.npz"), str(results / "2.csv"), "--format", "napari"]) == 0
    assert (results / "1.csv").read_bytes() == (results / "2.csv").read_bytes()
    assert main(["export", str(results), str(results / "3.csv"), "--format", "napari"]) == 1
    assert "--clip NAME" in capsys.readouterr().err


def test_causes_that_differ_in_names_and_numbers_are_one():
    causes = {
        "a": "a has 1 frame.",
        "b": "my b.mp4 cannot be read.",
        "has": "has.mp4 cannot be read.",
        "d": "d has 0 frame.",
        "e": "e.mp4 cannot be read.",
    }
    rows = [
        {"name": name, "source": "v/" + ("my b" if name == "b" else name) + ".mp4", "cause": cause}
        for name, cause in causes.items()
    ]
    assert by_cause(rows) == [(causes["b"], ["b", "has", "e"]), (causes["a"], ["a", "d"])]


def test_files_of_schema_1_open_and_get_the_new_columns_beside_newer_ones(results):
    layout = Layout(results, "draft")
    for path, last in (layout.table(0), "version"), (layout.tracks(0, 0), "query_y"):
        with parquet.reading(path) as (file, about):
            names = file.schema_arrow.names[: file.schema_arrow.names.index(last) + 1]
            groups = [file.read_row_group(group, names) for group in range(file.num_row_groups)]
        with parquet.writing(path, groups[0].schema, about | {"schema_version": 1}, compression="none") as writer:
            for group in groups:
                writer.write_table(group)
    for _ in range(2):
        dataset = everypoint.open_dataset(results)
        assert dataset.table["given_name"].to_pylist() == dataset.names
        assert all(npz_bytes(dataset[name]) == npz_bytes(CLIPS[name]) for name in "abc")
        clip_tables.unify_tables(layout)
        track_files.unify_tracks(layout)
    assert pq.read_schema(layout.table(0)) == pq.read_schema(layout.table(1))
    assert pq.read_schema(layout.tracks(0, 0)) == pq.read_schema(layout.tracks(1, 0))


def test_listed_columns_get_one_type_in_all_shards(tmp_path):
    layout = Layout(tmp_path, "draft")
    for shard, listed in enumerate(['{"a": 1, "b": 1, "c": [], "FPS": {}}', '{"a": 0.5, "b": "x", "c": ["y"]}']):
        clip_tables.write_table(layout.table(shard), [{"name": "clip", "listed": listed}])
    clip_tables.unify_tables(layout)
    expected = {"a": [1.0, 0.5], "b": ["1", "x"], "c": [[], ["y"]], "list_FPS": ["{}", None]}
    assert pq.read_table(tmp_path / "clips/draft", columns=list(expected)).to_pydict() == expected


def test_a_run_without_shards_has_the_videos_of_its_report_and_lists_those_without_tracks(tmp_path):
    for name in ("done", "failed", "removed"):
        save_tracks(tmp_path / name / "tracks/draft/tracks.npz", CLIPS["c"])
    assert everypoint.open_dataset(tmp_path).names == ["done", "failed", "removed"]
    rows = "video,preset,status,note", "done,draft,ok,", "failed,draft,failed,It is text.", "lost,draft,ok,"
    (tmp_path / "metrics.csv").write_text("\n".join(rows), "utf-8")
    dataset = pickle.loads(pickle.dumps(everypoint.open_dataset(tmp_path)))
    assert (dataset.names, dataset.failures["name"].to_pylist()) == (["done"], ["failed", "lost"])
    assert npz_bytes(dataset[0]) == npz_bytes(CLIPS["c"])
    with pytest.raises(InputError, match="It is text"):
        dataset["failed"]
