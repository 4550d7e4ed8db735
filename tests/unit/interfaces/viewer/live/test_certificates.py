"""Cameras over HTTPS trust the same authorities as downloads."""

import functools
import http.server
import shutil
import ssl
import subprocess
import threading

import pytest

from everypoint.errors import InputError
from everypoint.interfaces.viewer.live import http_camera


@pytest.fixture
def camera(tmp_path):
    """The address of a local server whose certificate is ``cert.pem``."""
    if not shutil.which("openssl"):
        pytest.skip("openssl is not installed")
    request = "req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=camera -addext subjectAltName=IP:127.0.0.1"
    files = "-keyout", "key.pem", "-out", "cert.pem"
    subprocess.run(["openssl", *request.split(), *files], cwd=tmp_path, check=True, capture_output=True)
    (tmp_path / "stream").write_bytes(b"frames")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "cert.pem", tmp_path / "key.pem")
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)
    with http.server.HTTPServer(("127.0.0.1", 0), handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"https://127.0.0.1:{server.server_port}/stream"
        server.shutdown()


def body_of(url):
    with http_camera.opened(url, None, "the camera", 10) as response:
        return b"".join(http_camera.chunks_of(response))


@pytest.mark.slow
def test_a_certificate_is_trusted_only_if_ssl_cert_file_names_it(camera, tmp_path, monkeypatch):
    with pytest.raises(InputError, match="not trusted.*SSL_CERT_FILE"):
        body_of(camera)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "missing.pem"))
    with pytest.raises(InputError, match="SSL_CERT_FILE cannot be read"):
        body_of(camera)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "cert.pem"))
    assert body_of(camera) == b"frames"
