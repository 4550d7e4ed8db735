"""An occlusion covers the frames from its t to its until, and rows without until keep their open end."""

import dataclasses
import random
from pathlib import Path

import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.points import load_queries, save_queries
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.queries_csv import Place, queries_of
from everypoint.data.points.reading import read_labels
from everypoint.data.points.saving import write_tracks
from everypoint.errors import InputError
from tests.unit.trackers.live.scenes import sliding

META = VideoMeta("clip", "clip", "", 25.0, 60, 48, 64, 48, 64)
HEADER = "t,x,y,id,visible,until\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rows", "expected"),
    [
        ("8,30,20,a,1,\n3,,,a,0,3\n", "1110111111"),
        ("8,30,20,a,1,\n3,,,a,0,5\n", "1110001111"),
        ("0,30,20,a,1,\n2,,,a,0,6\n4,28,20,a,1,\n", "1100100111"),
        ("0,30,20,a,1,\n7,,,a,0,500\n", "1111111000"),
        ("8,30,20,a,1,\n3,,,a,0,\n", "0000111111"),
        ("0,30,20,a,1,\n3,,,a,0,\n", "1110000000"),
    ],
)
def test_an_occlusion_hides_exactly_its_frames(rows, expected, tmp_path):
    (tmp_path / "a.csv").write_text(HEADER + rows)
    found = everypoint.track(np.array(sliding(10, 0.5)), tmp_path / "a.csv", preset="draft")
    assert "".join(map(str, found.visible[:, 0].astype(int))) == expected


def occluded(path, meta):
    corrections = queries_of(read_labels(path, meta), meta)[2]
    firsts = corrections.places[:, 0].astype(int)
    return {t for first, last in zip(firsts, corrections.until, strict=True) for t in range(first, last + 1)}


def test_a_range_keeps_its_frames_under_any_start_and_stride(tmp_path):
    draw, path = random.Random(0), tmp_path / "a.csv"
    for _ in range(40):
        meta = dataclasses.replace(META, start=draw.randrange(20), stride=draw.randrange(1, 4), frames=8)
        first, last = sorted(draw.sample(range(50), 2))
        used = range(meta.start, meta.start + 8 * meta.stride, meta.stride)
        if not (free := [t for t in used if not first <= t <= last]):
            continue
        path.write_text(f"{HEADER}{free[0]},30,20,a,1,\n{first},,,a,0,{last}\n")
        assert occluded(path, meta) == {n for n, t in enumerate(used) if first <= t <= last}


def test_the_column_is_added_when_it_is_needed_and_ranges_are_stored(tmp_path):
    write_tracks(path := tmp_path / "a.csv", META, {"a": [Place(0, 1, 2), Place(4, visible=False)]})
    assert "until" not in path.read_text()
    write_tracks(path, META, {"b": [Place(0, 3, 4), Place(5, visible=False, until=9)]})
    assert path.read_text() == HEADER + "0,1,2,a,1,\n4,,,a,0,\n0,3,4,b,1,\n5,,,b,0,9\n"
    queries, ids, corrections = queries_of(read_labels(path, META), META)
    save_queries(tmp_path / "queries.npz", queries, np.array(ids), np.array(ids), corrections)
    assert load_queries(tmp_path / "queries.npz")[2].until.tolist() == [-1, 9]


@pytest.mark.parametrize(("row", "why"), [("5,,,a,0,4", "starts in frame 5"), ("5,3,3,a,1,7", "the row is visible")])
def test_an_impossible_range_is_refused(row, why):
    with pytest.raises(InputError, match=why):
        read_labels(Path("a.csv"), META, text=f"{HEADER}0,30,20,a,1,\n{row}\n")
