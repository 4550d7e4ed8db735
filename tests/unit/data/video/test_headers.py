"""Planning reads the headers of many videos."""

import numpy as np

from everypoint.config.cost import Size
from everypoint.data.video.sizes import source_sizes
from everypoint.data.video.sources.discover import discover
from everypoint.data.video.writing.encode import write_mp4


def test_each_file_gets_its_own_size_also_after_a_damaged_one(tmp_path):
    sizes = {"a": Size(3, 32, 48), "c": Size(5, 64, 32), "e": Size(4, 48, 48)}
    paths = [tmp_path / f"{name}.mp4" for name in sizes]
    for path, size in zip(paths, sizes.values(), strict=True):
        write_mp4(path, iter(np.zeros((*size, 3), np.uint8)), 25.0)
    (tmp_path / "b.mp4").write_text("no video")
    (tmp_path / "d.mp4").write_bytes(paths[0].read_bytes()[:30])
    assert source_sizes(discover(tmp_path, None)) == sizes | {"b": None, "d": None}
