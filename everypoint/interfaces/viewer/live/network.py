"""Network cameras. Only the host and port of an address are ever shown: paths and queries hold passwords, too."""

import contextlib
import math
import re
import time
from collections.abc import Generator
from urllib.parse import SplitResult, quote, unquote, urlsplit

import numpy as np

from everypoint.data.video.decoding.feed import Feed
from everypoint.errors import InputError
from everypoint.interfaces.viewer.live.base import Images, LoginError
from everypoint.interfaces.viewer.live.pipe import DecodedSource

SILENCE_SECONDS = 15.0  # without a frame, after which a connection counts as broken; the first needs a keyframe
MAX_LAG_SECONDS, CATCH_UP_SECONDS = 1.0, 5.0  # a stream that stays so far behind for so long is connected again
RTSP_PHRASES = {  # RFC 2326, section 7.1.1; from 451 on they differ from those of HTTP
    400: "Bad Request",
    401: "Unauthorized",
    403: "Forbidden",
    404: "Not Found",
    405: "Method Not Allowed",
    451: "Parameter Not Understood",
    453: "Not Enough Bandwidth",
    454: "Session Not Found",
    455: "Method Not Valid in This State",
    461: "Unsupported Transport",
    500: "Internal Server Error",
    503: "Service Unavailable",
    551: "Option Not Supported",
}
RTSP_CURES = {
    401: "check the user and the password; if they are right, set the camera's Digest algorithm to MD5, not SHA-256",
    403: "check the rights of the user, and whether the camera has locked the account",
    453: "close other programs that watch this camera",
    461: "enable RTSP over TCP in the camera, or let ffmpeg read it over UDP and pipe it into `everypoint live -`",
}


class NetworkSource(DecodedSource):
    """An RTSP or HTTP address. Raises :class:`InputError` for any other."""

    def __init__(self, address: str, fps: float | None = None, patience: float = math.inf) -> None:
        self._address = _parsed(address)
        self._host = self._address.netloc.rpartition("@")[2]
        super().__init__(re.sub(r"\W+", "-", self._host).strip("-"), fps, patience)

    def _connection(self) -> Images:
        if self._address.scheme == "rtsp":
            yield from self._without_backlog(Feed.of_rtsp(self._address.geturl(), SILENCE_SECONDS))
        else:
            has_ended = yield from self._over_http()
            if has_ended:
                return
        raise InputError(f"{self._host} has stopped sending")

    def _over_http(self) -> Generator[tuple[np.ndarray, float | None], None, bool]:
        """Yield the images of one response, and return whether it was a file that has arrived completely."""
        from everypoint.interfaces.viewer.live import http_camera  # other sources start without the HTTP client

        address, user = self._address, self._address.username
        login = None if user is None else (unquote(user), unquote(address.password or ""))
        url = address._replace(netloc=self._host).geturl()
        with http_camera.opened(url, login, self._host, SILENCE_SECONDS) as response:
            is_multipart = response.headers.get("Content-Type", "").lower().startswith("multipart/")
            length = 0 if is_multipart else int(response.headers.get("Content-Length", 0))
            feed = Feed.of_bytes(
                http_camera.chunks_of(response), self._host, SILENCE_SECONDS, is_multipart=is_multipart
            )
            yield from self._paced(feed) if length else self._without_backlog(feed)
            return 0 < length <= response.num_bytes_downloaded

    def _failure(self, feed: Feed) -> InputError:
        if self._address.scheme != "rtsp":
            return super()._failure(feed)
        # ffmpeg's messages quote the address, so only known phrases are passed on.
        what, messages = f"{self._host} cannot be opened", " ".join(feed.log.messages + feed.log.errors)
        if status := re.search(r"method [A-Z_]+ failed: (\d{3})", messages):
            code = int(status[1])
            why = f"it answers {code} {RTSP_PHRASES.get(code, '')}".strip()
            kind = LoginError if code in (401, 403) else InputError
            return kind(what, why, RTSP_CURES.get(code, "check the path in the address"))
        phrase = re.search("Connection refused|No route to host|Failed to resolve hostname|Invalid data", messages)
        return InputError(what, phrase[0] if phrase else "it has sent no frame", "check the address")

    def _without_backlog(self, feed: Feed) -> Images:
        """Break the connection if the network or the decoder cannot keep up, which discards the waiting frames."""
        least_lag, last_on_time = math.inf, time.perf_counter()
        for image, stamp in self._decoded(feed):
            now = time.perf_counter()
            lag = feed.backlog_seconds if stamp is None or self._fixed_fps else now - stamp
            least_lag = min(least_lag, lag)
            if lag - least_lag < MAX_LAG_SECONDS:
                last_on_time = now
            elif now - last_on_time > CATCH_UP_SECONDS:
                raise InputError(f"the frames of {self._host} arrive too late", cure="lower the camera's size or rate")
            yield image, stamp

    def _paced(self, feed: Feed) -> Images:
        """Play a file on a web server at its own pace."""
        began = None
        for count, (image, stamp) in enumerate(self._decoded(feed)):
            seconds = count / self.fps if stamp is None else stamp
            began = time.perf_counter() - seconds if began is None else began
            time.sleep(max(0, began + seconds - time.perf_counter()))
            yield image, seconds


def _parsed(address: str) -> SplitResult:
    """Split an address. All before its last @ is the login, since people paste passwords with #, / or ? unescaped."""
    scheme, _, rest = address.strip().partition("://")
    if scheme.lower() not in ("rtsp", "http", "https"):
        cure = "let another program read it, and pipe its video into `everypoint live -`"
        raise InputError("only addresses with rtsp://, http:// or https:// are supported", cure=cure)
    login, at, place = rest.rpartition("@")
    if re.match(r"(\[.*\]|[^:]*)(:[0-9]*)?[/?]", login) or re.search("@.*[/?]", login):
        # The text before the last @ could also be read as a host with a path.
        cure = "write an @ after the host as %40, and a / or ? in the password as %2F or %3F"
        raise InputError("the address is ambiguous", cure=cure)
    with contextlib.suppress(ValueError):
        parts = urlsplit(f"{scheme}://{quote(login, safe=':%')}{at}{place}")
        if parts.hostname and parts.port != 0 and rest.isprintable():
            return parts
    raise InputError("the address is not valid", cure="write it as rtsp://USER:PASSWORD@HOST:PORT/PATH")
