"""Files of torch, mainly in its format of before 1.6, as torch itself writes them."""

import os

import pytest
import torch

from everypoint.base.artifacts.weights import load_tensors
from everypoint.errors import AssetError


def saved(path, content):
    torch.save(content, path, _use_new_zipfile_serialization=False)
    return path


@pytest.mark.parametrize("is_zip", [False, True])
def test_every_kind_of_tensor_is_read_exactly(is_zip, tmp_path):
    values = torch.arange(24.0).reshape(2, 3, 4) / 3
    kinds = torch.bool, torch.uint8, torch.int8, torch.int16, torch.int32, torch.int64
    state = torch.nn.Sequential(torch.nn.Conv2d(2, 3, 1), torch.nn.BatchNorm2d(3)).state_dict()
    state |= {str(kind): values.to(kind) for kind in (*kinds, torch.bfloat16, torch.half, torch.double)}
    state |= {"whole": values, "view": values[1, 1:].T, "empty": torch.zeros(0, 2)}
    state["parameter"] = torch.nn.Parameter(values + 1)
    state["marked"], state["marked parameter"] = values + 2, torch.nn.Parameter(values + 3)
    state["marked"].mark = state["marked parameter"].mark = 1  # torch pickles tensors with attributes in another way
    torch.save({"model": state, "epoch": 3}, tmp_path / "file.pth", _use_new_zipfile_serialization=is_zip)
    found = load_tensors(tmp_path / "file.pth")
    torch.testing.assert_close(found, dict(state), rtol=0, atol=0)


def test_a_file_that_is_cut_off_anywhere_is_refused(tmp_path):
    data = saved(path := tmp_path / "old.pth", {"a": torch.ones(3), "b": torch.ones(2)}).read_bytes()
    for length in range(len(data)):
        path.write_bytes(data[:length])
        with pytest.raises(AssetError, match="not a weight file or is damaged"):
            load_tensors(path)


@pytest.mark.parametrize(
    ("stated", "cause"), [(b"J\xff\xff\xff\x7f", "do not fit the file"), (b"K\x02", "out of bounds")]
)
def test_a_wrong_length_of_a_storage_is_refused(tmp_path, stated, cause):
    data = saved(path := tmp_path / "old.pth", {"a": torch.ones(77)}).read_bytes()
    path.write_bytes(data.replace(b"K\x4dN", stated + b"N"))  # the length, and None for no view
    with pytest.raises(AssetError, match=cause):
        load_tensors(path)


def test_no_function_that_a_file_names_is_called(tmp_path):
    class Trap:
        def __reduce__(self):
            return os.mkdir, (str(tmp_path / "made"),)

    path = saved(tmp_path / "old.pth", {"model": {"a": torch.ones(1)}, "b": Trap()})
    with pytest.raises(AssetError, match="mkdir"):
        load_tensors(path, skip_objects=False)
    assert list(load_tensors(path)) == ["a"]
    assert not (tmp_path / "made").exists()
