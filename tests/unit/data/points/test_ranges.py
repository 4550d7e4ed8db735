"""An occlusion covers the frames from its t to its until, and rows without until keep their open end."""

import dataclasses
import random
from pathlib import Path

import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.points import NO_RANGE, load_queries, save_queries
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.queries_csv import Place, queries_of
from everypoint.data.points.reading import read_labels
from everypoint.data.points.saving import write_tracks
from everypoint.errors import InputError
from everypoint.trackers.corrections import with_queries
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


def hidden_by_labels(text, meta):
    """The source frames in which the labels hide a point that the tracker always sees; None without a query."""
    queries, _, corrections = queries_of(read_labels(Path("a.csv"), META, text=text), meta)
    if not len(queries):
        return None
    labels, hidden = with_queries(queries, corrections), set()
    shown = sorted(labels.places[labels.visible, 0].astype(int))
    for (t, x, _), visible, until in zip(labels.places.tolist(), labels.visible, labels.until, strict=True):
        end = next((frame for frame in shown if frame > t), meta.frames) - 1
        is_open = until == NO_RANGE and np.isnan(x)
        first, last = (t, max(t, until)) if not is_open else (0, t) if t < shown[0] else (t, end)
        hidden |= set() if visible else set(range(int(first), int(last) + 1))
    return {meta.used_range[t] for t in hidden.difference(shown)}


def test_occlusions_without_an_end_hide_the_same_frames_under_any_start_and_stride():
    draw, compared = random.Random(0), 0
    for _ in range(150):
        meta = dataclasses.replace(META, start=draw.randrange(20), stride=draw.randrange(1, 4), frames=8)
        frames, count = draw.sample(range(40), 9), draw.randrange(1, 5)
        rows = [f"{t},30,20,a,1," for t in frames[:count]]
        rows += [f"{t},,,a,0,{draw.choice(['', '', t + 3])}" for t in frames[count : count + draw.randrange(1, 6)]]
        text = HEADER + "\n".join(rows)
        if (found := hidden_by_labels(text, meta)) is not None:
            assert found == hidden_by_labels(text, META) & set(meta.used_range), (text, meta.used_range)
            compared += 1
    assert compared > 40


@pytest.mark.slow
@pytest.mark.parametrize("frame", [1, 4])
def test_an_occlusion_without_an_end_lasts_up_to_the_next_label_in_a_range(frame, tmp_path):
    (tmp_path / "a.csv").write_text(f"{HEADER}0,30,20,a,1,\n{frame},,,a,0,\n7,26.5,20,a,1,\n")
    frames = np.array(sliding(10, 0.5))
    whole, part = (everypoint.track(frames, tmp_path / "a.csv", preset="draft", start=start) for start in (0, 3))
    assert part.visible[:, 0].tolist() == whole.visible[3:, 0].tolist() == [not frame <= t < 7 for t in range(3, 10)]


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
