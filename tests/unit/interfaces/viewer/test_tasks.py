"""Long work is listed with its progress, and ends when it is stopped."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from everypoint.base.host import progress
from everypoint.data.video.decoding import decode
from tests.unit.interfaces.viewer import made, test_server

_quick = test_server._quick


@pytest.mark.parametrize(
    ("owner", "name", "title"),
    [
        (decode, "stream_frames", "Looking for cuts in the video"),
        (made.Moving, "dense", "Tracking every pixel of frame 2"),
    ],
)
def test_a_request_is_stopped_and_can_be_made_again(tmp_path, monkeypatch, owner, name, title):
    """The scan goes on in the background, since other work needs it. The exact tracker gives up."""
    real, begun, released, ended = getattr(owner, name), threading.Event(), threading.Event(), threading.Event()

    def endless(*arguments):
        try:
            while not released.wait(0.01):
                progress.tell(1, 4)
                begun.set()
        finally:
            ended.set()
        return real(*arguments)

    monkeypatch.setattr(owner, name, endless)
    browser = test_server.client(made.make_video(tmp_path / "clip"))
    with ThreadPoolExecutor() as pool:
        try:
            answer = pool.submit(browser.get, "videos/0/dense/2")
            assert begun.wait(60)
            (task,) = browser.post("videos/0/document", json={}).json()["tasks"]
            assert task["title"] == title
            browser.post(f"videos/0/tasks/{task['id']}/stop")
            assert answer.result(60).json()["stopped"]
            assert owner is decode or ended.wait(60)
        finally:
            released.set()
    assert browser.get("videos/0/dense/2").status_code == 200
    assert not browser.post("videos/0/document", json={}).json()["tasks"]
