"""Only the sources whose pixels release 0.8 misread lose the keys of their models."""

import av
import numpy as np
import pytest
import tifffile
from PIL import Image

from everypoint.data.video.sources.discover import only_entry
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.stages.framework.keys import Keys
from everypoint.pipeline.stages.framework.misread import was_misread
from tests.unit.data.video.clips import encode, pattern
from tests.unit.data.video.decoding.test_stack_axes import with_clean_aperture


@pytest.mark.filterwarnings("ignore:.*stored as RGB:DeprecationWarning")
@pytest.mark.parametrize(
    ("shape", "options", "expected"),
    [
        ((6, 2), {"metadata": {"axes": "TCYX"}}, True),
        ((6, 4), {"metadata": {"axes": "TCYX"}}, True),
        ((6, 3), {"metadata": {"axes": "TCYX"}}, False),
        ((6, 2), {"metadata": {"axes": "TCYX"}, "imagej": True}, False),
        ((6, 2), {"metadata": {"axes": "TCYX"}, "ome": True}, False),
        ((6,), {}, False),
    ],
)
def test_stacks(tmp_path, shape, options, expected):
    tifffile.imwrite(tmp_path / "a.tif", np.zeros((*shape, 16, 20), np.uint8), **options)
    assert was_misread(only_entry(tmp_path / "a.tif")) == expected


@pytest.mark.parametrize(
    ("stems", "expected"),
    [
        (["235950", "000000", "000010"], True),
        (["000000", "000001", "000002"], False),
        (["31-12-2024_235950", "01-01-2025_000000", "01-01-2025_000010"], False),
    ],
)
def test_photos(tmp_path, stems, expected):
    for stem in stems:
        Image.new("RGB", (8, 8)).save(tmp_path / f"{stem}.png")
    assert was_misread(only_entry(tmp_path)) == expected


@pytest.mark.slow
def test_videos(tmp_path):
    cropped = with_clean_aperture(tmp_path / "cropped.mov", (216, 288))
    with av.open(cropped) as source, av.open(tmp_path / "cropped.mkv", "w") as copy:
        stream = copy.add_stream_from_template(source.streams.video[0])
        for packet in filter(lambda packet: packet.size, source.demux()):
            packet.stream = stream
            copy.mux(packet)
    whole = with_clean_aperture(tmp_path / "whole.mov", (240, 320))  # as an iPhone writes it
    paths = cropped, tmp_path / "cropped.mkv", whole, encode(tmp_path / "plain.mkv", pattern(3))
    assert [was_misread(only_entry(path)) for path in paths] == [True, True, False, False]


def test_only_the_model_of_a_misread_stack_gets_a_new_key(tmp_path, monkeypatch):
    for name, shape in (("plain", (6,)), ("channels", (6, 2))):
        axes = "TCYX" if name == "channels" else "TYX"
        tifffile.imwrite(tmp_path / f"{name}.tif", np.zeros((*shape, 16, 20), np.uint8), metadata={"axes": axes})
    plan = make_plan({"videos": str(tmp_path), "results": str(tmp_path / "results"), "methods": ["motion-model"]}, "c")
    steps = [plan.step(name, "optimize", "motion-model") for name in ("plain", "channels")]
    keys = [Keys().of(step).digest for step in steps]
    monkeypatch.setattr("everypoint.pipeline.stages.framework.keys.was_misread", lambda _: False)
    assert [Keys().of(step).digest == key for step, key in zip(steps, keys, strict=True)] == [True, False]
