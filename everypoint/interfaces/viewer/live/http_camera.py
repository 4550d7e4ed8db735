"""Open the stream of a camera over HTTP. No error names more of its address than the host, or has a cause that does."""

import contextlib
import http.client
import logging
import ssl
from collections.abc import Iterator

import httpx2

from everypoint.base.artifacts.read_errors import os_error_behind
from everypoint.errors import InputError
from everypoint.interfaces.viewer.live.base import LoginError

MAX_REDIRECTS = 5
CHECK_ADDRESS = "check the address"

Login = tuple[str, str]  # user and password

logging.getLogger("httpx2").setLevel(logging.WARNING)  # it logs each address, whose query may hold a password


@contextlib.contextmanager
def opened(url: str, login: Login | None, host: str, timeout: float) -> Iterator[httpx2.Response]:
    """The response whose body is the stream. Proxies are not used, since they would buffer it.

    Raises :class:`LoginError` if the login is missing or refused, and :class:`InputError` for any other failure.
    """
    what, response = f"{host} cannot be opened", None
    headers = {"Accept-Encoding": "identity"}
    with httpx2.Client(verify=_authorities(url, what), timeout=timeout, trust_env=False, headers=headers) as client:
        try:
            response = _followed(client, client.build_request("GET", url), login, what)
        except (httpx2.HTTPError, httpx2.InvalidURL, ValueError, NotImplementedError) as error:
            why, cure = _explained(error)
        if response is None:
            raise InputError(what, why, cure)
        with contextlib.closing(response):
            yield response


def _authorities(url: str, what: str) -> ssl.SSLContext | bool:
    """The certificates that downloads trust too. A client that ignores proxies would also ignore SSL_CERT_FILE."""
    try:
        return httpx2.create_ssl_context()
    except OSError as error:
        if not url.lower().startswith("https:"):
            return True  # those of the system, in case it redirects
        raise InputError(what, "the certificates in SSL_CERT_FILE cannot be read", "check that variable") from error


def chunks_of(response: httpx2.Response) -> Iterator[bytes]:
    """The body as it arrives, until it ends or the connection breaks."""
    with contextlib.suppress(httpx2.HTTPError, httpx2.StreamError):
        yield from response.iter_raw()


def _followed(client: httpx2.Client, request: httpx2.Request, login: Login | None, what: str) -> httpx2.Response:
    """Follow redirects up to a successful response. Only the host that the user has named gets the login.

    An address with HTTPS never sends it unencrypted.
    """
    own = request.url
    for _ in range(MAX_REDIRECTS + 1):
        response = client.send(request, stream=True)
        if response.status_code == 401:
            response.close()
            if request.url.host != own.host:
                raise LoginError(what, "it redirects to another host, which asks for a login", "use that address")
            if (own.scheme, request.url.scheme) == ("https", "http"):
                raise LoginError(what, "it redirects from HTTPS to HTTP, and asks for a login", "use that address")
            response = _logged_in(client, response, login, what)
        if response.is_success:
            return response
        response.close()
        if response.next_request is None:
            raise InputError(what, _status_text(response), CHECK_ADDRESS)
        request = client.build_request("GET", response.next_request.url)
    raise InputError(what, "it redirects too often", CHECK_ADDRESS)


def _logged_in(client: httpx2.Client, refusal: httpx2.Response, login: Login | None, what: str) -> httpx2.Response:
    """Answer a challenge. httpx2 sends the login once, as it must: cameras lock an account after a few failures."""
    if login is None:
        raise LoginError(
            what, "it asks for a user and a password", "write its address as http://USER:PASSWORD@HOST/PATH"
        )
    offered = {header.partition(" ")[0].lower() for header in refusal.headers.get_list("WWW-Authenticate")}
    unsupported = "its kind of login is not supported", "set it to Basic, or to Digest with MD5 or SHA-256"
    if not offered & {"digest", "basic"}:
        raise LoginError(what, *unsupported)
    auth = httpx2.DigestAuth(*login) if "digest" in offered else httpx2.BasicAuth(*login)
    try:
        response = client.send(client.build_request("GET", refusal.request.url), auth=auth, stream=True)
    except (httpx2.ProtocolError, NotImplementedError) as error:
        if isinstance(error, httpx2.RemoteProtocolError):  # the connection has broken
            raise
        raise LoginError(what, *unsupported) from None
    if response.status_code in (401, 403):
        response.close()
        raise LoginError(what, _status_text(response), "check the user and the password")
    return response


def _status_text(response: httpx2.Response) -> str:
    return f"it answers {response.status_code} {http.client.responses.get(response.status_code, '')}".strip()


def _explained(error: BaseException) -> tuple[str, str]:
    """Why a request has failed, and what to do."""
    cause = os_error_behind(error)
    if isinstance(cause, ssl.SSLCertVerificationError):
        cure = "use its rtsp:// address, or set SSL_CERT_FILE to its certificate or to that of its authority"
        return "its certificate is not trusted, perhaps because it is self-signed", cure
    if isinstance(cause, ssl.SSLError):
        return "it does not answer in a supported version of TLS", "use its http:// or rtsp:// address"
    if isinstance(error, httpx2.TimeoutException):
        return "it does not answer", CHECK_ADDRESS
    if cause is not None:
        return cause.strerror or "it does not answer", CHECK_ADDRESS
    return "its answer is not valid HTTP", "check the port, and whether the address should begin with rtsp://"
