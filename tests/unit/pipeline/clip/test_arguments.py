"""Python's arguments in all their forms give what a file or a plain array gives."""

import itertools

import numpy as np
import pandas
import pyarrow as pa
import pytest
import torch
from PIL import Image

import everypoint
from everypoint.errors import InputError, ResourceError
from everypoint.pipeline.clip.arguments import asked_objects, asked_points, checked_device
from everypoint.pipeline.jobs import device
from tests.unit.data.video.clips import pattern

FRAMES = np.asarray(pattern(6, 48, 64))
TABLES = {
    "pandas": lambda table: table,
    "index": lambda table: table.set_index("frame"),
    "arrow": pa.table,
    "polars": lambda table: pytest.importorskip("polars").DataFrame(table.to_dict("list")),
    "records": lambda table: table.to_dict("records"),
    "lists": lambda table: table.to_dict("list"),
    "dictionaries": lambda table: table.to_dict(),
    "structured": lambda table: table.to_records(index=False),
    "tuples": lambda table: list(table.itertuples(index=False)),
}


def request_of(points=None, ids=None, start=0, **where):
    footage = everypoint.open_clip(FRAMES, "draft", start=start).footage
    return asked_points(footage, points, ids, None, **{"grid": None, "mask": None, "query_frame": 0} | where)


@pytest.mark.parametrize("form", TABLES.values(), ids=TABLES)
def test_a_table_equals_its_file(form, tmp_path):
    columns = {"frame": [2, 3, 4], "y": [20.25, 30, None], "x": [50, 60.5, None]}
    table = pandas.DataFrame(columns | {"id": ["a,b", "c", "c"], "visible": [True, True, False]})
    table.to_csv(file := tmp_path / "a.csv", index=False)
    np.testing.assert_equal(request_of(form(table), start=2), request_of(file, start=2))
    assert request_of(form(table[list(columns)][:2]), "pq").queries.tolist() == [[2, 50, 20.25], [3, 60.5, 30]]
    with pytest.raises(InputError, match=r"line 2 of the table .* \(99, 20.25\) lies outside"):
        request_of(form(table[:2].assign(x=99)))
    meta = everypoint.open_clip(FRAMES, "draft").meta
    marks = form(table[:2].drop(columns="visible")), {"a,b": [(2, 50, 20.25)], "c": torch.tensor([[3, 60.5, 30]])}
    first, second = (asked_objects(meta, None, one, None) for one in marks)
    assert repr(first) == repr(second)


def test_other_forms_of_points(caplog):
    rows = [[0, 10, 20], [0, 30, 40]]
    tensor = torch.tensor(rows, dtype=torch.bfloat16, requires_grad=True)
    columns = {"y": tensor[:, 2], "x": tensor[:, 1], "t": 0}
    for points in (tensor, list(tensor), iter(rows), pandas.DataFrame(rows), dict(enumerate(rows)), columns):
        request = request_of(points, start=int(points is not columns))
        assert (request.queries.tolist(), request.ids) == (rows, ["0", "1"])
    with pytest.raises(InputError, match="only t, x and y is ambiguous"):
        request_of(columns, start=1)
    with pytest.raises(InputError, match="from 0 to 1"):
        request_of(tensor / 64)
    request_of([(0, 0.5, 0.5)])
    assert "first pixel" in caplog.text


def test_all_forms_of_masks_choose_the_same_points():
    hard = np.zeros((6, 48, 64), bool)
    hard[:5, 10:30, 20:50] = True  # the last frame has no subject
    noise = np.random.default_rng(0).uniform(0.01, 0.4, hard.shape)
    soft = torch.tensor(np.where(hard, 1 - noise, noise), requires_grad=True)
    expected = [[t, x, y] for t in range(5) for y in (12, 20, 28) for x in (20, 28, 36, 44)]
    for mask in (
        hard,
        soft,
        soft[:, None],
        soft.logit(),
        list(soft),
        dict(enumerate(soft)),
        map(Image.fromarray, hard),
    ):
        assert request_of(mask=mask, grid=8, every=1).queries.tolist() == expected
    for mask in (soft[0], soft[:1], soft[:1, None], hard[0].tolist()):
        assert request_of(mask=mask, grid=8).queries.tolist() == expected[:12]


def test_all_forms_of_frames():
    floats = torch.tensor(FRAMES.copy()).permute(0, 3, 1, 2).float().requires_grad_()
    for video in (floats, floats / 255, iter(floats / 255), itertools.cycle(FRAMES), map(Image.fromarray, FRAMES)):
        clip = everypoint.open_clip(video, "draft", torch.device("cpu"), start=1, stride=2, max_frames=3)
        assert np.array_equal(clip.frames, FRAMES[1::2])
    assert np.array_equal(everypoint.open_clip(list(FRAMES[..., 0]), "draft").frames, FRAMES[..., [0, 0, 0]])
    for wrong in (None, (True, FRAMES[0]), FRAMES[0, 1:], FRAMES[0, ..., :2], FRAMES[0] / 127 - 1, FRAMES[0] * np.nan):
        with pytest.raises(InputError, match="frame 6 "):
            everypoint.open_clip([*FRAMES, wrong], "draft")


def test_a_numbered_gpu_is_tried_and_not_hidden_by_a_claim(monkeypatch):
    tried = []
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: 2)
    monkeypatch.setattr(device, "_failure_on_gpu", tried.append)
    monkeypatch.setattr(device, "claim", pytest.fail)
    assert device.prepare(checked_device(torch.device("cuda", 1)), torch.get_num_threads()) == torch.device("cuda:1")
    assert tried == ["cuda:1"]
    with pytest.raises(ResourceError, match="sees 2"):
        device.torch_device("cuda:2")
