"""Logins and streams as real network cameras have them, from servers on the loopback address."""

import hashlib
import io
import itertools
import logging
import re

import httpx2
import numpy as np
import pytest
from PIL import Image

from everypoint.data.video.decoding.multipart import jpeg_images
from everypoint.errors import InputError
from everypoint.interfaces.viewer.live import base, http_camera
from everypoint.interfaces.viewer.live.network import NetworkSource
from tests.fakes.cameras import PASSWORD, USER, MjpegCamera, RtspCamera
from tests.unit.data.video.clips import pattern
from tests.unit.interfaces.viewer.live.test_parts import Clock

JPEGS = MjpegCamera.encoded(pattern(6), None)
DIGEST = 'Digest realm="camera", nonce="abc", qop="auth", algorithm='
LAYOUTS = {
    "boundary last": b"Content-Type: image/jpeg\r\nContent-Length: %(length)d\r\n\r\n%(image)b\r\n--frame\r\n",
    "image/jpg": b"--frame\r\nContent-Type: image/jpg\r\n\r\n%(image)b\r\n",
    "charset": b"--other\nContent-type: image/jpeg; charset=UTF-8\n\n%(image)b\n",
    "no type, wrong length": b"frame\r\nContent-Length: 7\r\n\r\n%(image)b",
}


def body(layout, images=JPEGS):
    return b"".join(LAYOUTS[layout] % {b"length": len(image), b"image": image} for image in images)


class DigestCamera(MjpegCamera):
    """Verifies responses as in RFC 7616, and notes for each login whether it was right."""

    challenges, layout, password = (DIGEST + "MD5",), "boundary last", PASSWORD

    def __init__(self, **settings):
        super().__init__(JPEGS)
        vars(self).update(settings, logins=[])

    def answer(self, request, send):
        if header := re.search("(?im)^authorization: Digest (.*)", request):
            self.logins.append(self._is_right(dict(re.findall(r'(\w+)="?([^",\s]*)', header[1])), request.split()[1]))
        if request.startswith("GET /moved"):
            send(b"HTTP/1.0 302 Found\r\nLocation: /stream\r\n\r\n")
        elif header and self.logins[-1]:
            send(
                b"HTTP/1.0 200 OK\r\nContent-Type: multipart/x-mixed-replace;boundary=frame\r\n\r\n" + body(self.layout)
            )
        else:
            offers = "".join(f"WWW-Authenticate: {one}\r\n" for one in self.challenges)
            send(f"HTTP/1.0 401 Unauthorized\r\n{offers}\r\n".encode())
        raise ConnectionAbortedError

    def _is_right(self, given, uri):
        def hashed(*parts):
            return hashlib.new(given["algorithm"].replace("-", ""), ":".join(parts).encode()).hexdigest()

        counted = given["nc"], given["cnonce"], "auth"
        return given["response"] == hashed(hashed(USER, "camera", self.password), "abc", *counted, hashed("GET", uri))


def watch(address):
    """The number of frames of one connection, and its error."""
    frames = []
    with pytest.raises(InputError) as error:
        frames.extend(NetworkSource(address, patience=0).frames())
    return len(frames), str(error.value)


@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("size", [1, 7, 10**6])
def test_images_are_found_in_any_layout_and_any_chunks(layout, size):
    thumbnail = b"\xff\xe1" + (len(JPEGS[0]) + 2).to_bytes(2) + JPEGS[0]
    Image.fromarray(pattern(1)[0]).save(progressive := io.BytesIO(), "JPEG", progressive=True)
    images = [JPEGS[1][:2] + thumbnail + JPEGS[1][2:], progressive.getvalue(), JPEGS[2]]
    data = body(layout, images)
    assert list(jpeg_images(data[at : at + size] for at in range(0, len(data), size))) == images


def test_an_image_without_its_end_does_not_swallow_the_next():
    assert list(jpeg_images([body("image/jpg", [JPEGS[0][:-50], JPEGS[1]])]))[1:] == [JPEGS[1]]


@pytest.mark.slow
@pytest.mark.parametrize(
    "settings",
    [
        {"challenges": [DIGEST + "SHA-256"], "layout": "image/jpg"},
        {"challenges": ['Basic realm="camera"', DIGEST + "MD5", DIGEST + "SHA-512-256"], "layout": "charset"},
        {"challenges": [f'{DIGEST}SHA-256, {DIGEST}MD5, Basic realm="camera"'], "layout": "no type, wrong length"},
    ],
)
def test_frames_arrive_after_a_redirect_and_a_login(settings, caplog):
    caplog.set_level(logging.DEBUG)
    with DigestCamera(**settings) as camera:
        assert watch(camera.address.replace("/stream", "/moved"))[0] == len(JPEGS)
    assert all(camera.logins)
    assert "s3cret" not in caplog.text


@pytest.mark.slow
def test_a_wrong_password_is_sent_once_also_when_reconnecting(monkeypatch):
    monkeypatch.setattr(base, "time", Clock())
    with DigestCamera() as camera:
        frames = NetworkSource(camera.address, patience=60).frames()
        assert np.shape(next(frames).image) == (24, 32, 3)
        camera.password = "changed"
        with pytest.raises(InputError, match="401 Unauthorized; check the user and the password"):
            list(itertools.islice(frames, 100))
    assert camera.logins == [True, False]


@pytest.mark.slow
def test_messages_name_the_cause():
    with DigestCamera() as camera:
        assert "asks for a user and a password" in watch(f"http://127.0.0.1:{camera.port}/")[1]
    for challenge in ("NTLM", DIGEST + "SHA-512-256"):
        with DigestCamera(challenges=[challenge]) as camera:
            assert "kind of login is not supported" in watch(camera.address)[1]


@pytest.mark.slow
@pytest.mark.parametrize(("status", "says"), [(461, "Unsupported Transport.*TCP"), (451, "Parameter Not Understood")])
def test_rtsp_has_its_own_phrases(status, says):
    class Refusing(RtspCamera):
        def answer(self, request, send):
            own = b"%d No" % status if request.startswith("SETUP") else b"200 OK"
            super().answer(request, lambda data: send(data.replace(b"200 OK", own)))

    with Refusing([]) as camera:
        assert re.search(says, watch(camera.address)[1])


def test_a_login_for_https_is_not_sent_after_a_redirect_to_http():
    def answer(request):
        assert "Authorization" not in request.headers
        if request.url.scheme == "https":
            return httpx2.Response(302, headers={"Location": "http://camera.test/"})
        return httpx2.Response(401, headers={"WWW-Authenticate": "Basic"})

    with httpx2.Client(transport=httpx2.MockTransport(answer)) as client:
        request = client.build_request("GET", "https://camera.test/")
        with pytest.raises(InputError, match="from HTTPS to HTTP"):
            http_camera._followed(client, request, ("user", "secret"), "it cannot be opened")
