"""A camera's password stays secret, and a recording survives a crash."""

import itertools
import shutil
import traceback
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import psutil
import pytest

import everypoint
from everypoint.__main__ import main
from everypoint.errors import EverypointError
from everypoint.interfaces.viewer.live.base import Frame
from everypoint.interfaces.viewer.live.recorder import SEGMENT_SECONDS, Recorder
from everypoint.stream import Positions
from tests.fakes.cameras import MjpegCamera
from tests.unit.data.video.clips import pattern
from tests.unit.interfaces.viewer.live.test_feeds import FRAMES, command, line_of_frame

ADDRESS = "rtsp://admin:s3cret@127.0.0.1/stream"  # which is refused before any connection


@pytest.mark.parametrize(
    "words",
    [["run", ADDRESS], ["run", "--join", ADDRESS, "b"], ["view", ADDRESS], ["run", "--config", "my.yaml"]]
    + [["estimate", name] for name in ("list.txt", "list.csv")],
)
def test_other_commands_refuse_an_address_without_repeating_it(words, tmp_path, monkeypatch, capfd):
    monkeypatch.chdir(tmp_path)
    given = {
        "my.yaml": f"videos: [{{path: '{ADDRESS}'}}]",
        "list.txt": f"{ADDRESS}\na.mp4",
        "list.csv": f"path\n{ADDRESS}",
    }
    for name, text in given.items():
        Path(name).write_text(text)
    assert main(words) == 1
    printed = "".join(capfd.readouterr())
    assert "network address" in printed
    written = [file.read_bytes() for file in tmp_path.rglob("*") if file.is_file() and file.name not in given]
    assert "s3cret" not in f"{printed} {written}"


@pytest.mark.parametrize("video", [ADDRESS, Path(ADDRESS), [ADDRESS, ADDRESS], ADDRESS.removeprefix("rtsp://")])
def test_python_refuses_an_address_without_repeating_it(video):
    with pytest.raises(EverypointError, match="network address") as error:
        everypoint.track(video, preset="draft")
    assert "s3cret" not in "".join(traceback.format_exception(error.value))


@pytest.mark.slow
def test_the_address_leaves_the_command_line(tmp_path):
    camera = MjpegCamera(itertools.cycle(MjpegCamera.encoded(FRAMES, tmp_path)))
    with camera, command(tmp_path, camera.address, "--grid", "2") as process:
        line_of_frame(process, 0)
        own = psutil.Process(process.pid)
        assert "s3cret" not in str([each.cmdline() for each in (own, *own.children(recursive=True))])


def test_a_crash_loses_only_the_last_seconds_of_the_tracks(tmp_path):
    recorder = Recorder(tmp_path, SimpleNamespace(fps=10.0, meta={"video": "clip"}), {})
    recorder.start()
    for t in range(75):
        found = Positions(np.arange(1), np.float32([[t / 10, 5]]), np.ones(1, bool), np.ones(1))
        recorder.add_frame(Frame(t, t / 10, pattern(1)[0]), found, ["nose"])
    crashed = shutil.copytree(folder := tmp_path / "clip-001", tmp_path / "crashed")
    recorder.stop()
    assert [file.name for file in folder.iterdir()] == ["tracks-0001.npz"]
    whole, rest = everypoint.load_tracks(folder), everypoint.load_tracks(crashed)
    assert len(rest.xy) >= 75 - 10 * SEGMENT_SECONDS
    for name in ("xy", "visible", "times"):
        np.testing.assert_allclose(getattr(rest, name), getattr(whole, name)[: len(rest.xy)])
    assert (rest.queries.tolist(), rest.meta["cuts"]) == (whole.queries.tolist(), [])
    shutil.copy(folder / "tracks-0001.npz", crashed)  # a crash before the segments were deleted
    assert len(everypoint.load_tracks(crashed).xy) == 75
