"""Download one address over a line that may break. What has arrived is kept, also for the next run."""

import email.utils
import hashlib
import logging
import math
import os
import re
import ssl
import time
from http import HTTPStatus
from pathlib import Path

import httpx2
import tenacity

from everypoint.base.artifacts import atomic
from everypoint.base.host.progress import Progress
from everypoint.base.host.system import patiently
from everypoint.errors import AssetError

log = logging.getLogger(__name__)

TIMEOUT = 30.0  # seconds without a byte from a server
PAUSE, ATTEMPTS = 3.0, 3  # seconds between attempts, and how many in a row may bring nothing
LONGEST_PAUSE = 600.0  # seconds; a server that requests more is given up
WRITE = os.O_WRONLY | os.O_CREAT | getattr(os, "O_BINARY", 0)  # neither truncates nor appends
BLOCK = 1_000_000  # bytes
TEMPORARY = (HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE)


def partial_file(url: str, folder: Path) -> Path:
    """Where the first bytes of an address are kept until the download is complete."""
    return folder / f".{hashlib.sha256(url.encode()).hexdigest()[:16]}.part"


def download_url(url: str, target: Path, label: str, authorization: str = "") -> None:
    """Write the file at an address to ``target``. Only attempts that bring no new byte count as failures.

    The header ``authorization`` does not follow a redirect to another host.
    Raises :class:`AssetError` if the server refuses, or after three failures in a row.
    """
    part = partial_file(url, target.parent)
    sizes = [_size(part)]  # before each attempt

    def is_hopeless(state: tenacity.RetryCallState) -> bool:
        sizes.append(_size(part))
        is_stuck = len(sizes) > ATTEMPTS and sizes[-1] <= sizes[-1 - ATTEMPTS]
        return is_stuck or state.upcoming_sleep > LONGEST_PAUSE

    attempts = tenacity.Retrying(
        retry=tenacity.retry_if_exception(_may_pass),
        wait=_pause,
        stop=is_hopeless,
        before_sleep=tenacity.before_sleep_log(log, logging.INFO),
        reraise=True,
    )
    try:
        for attempt in attempts:
            with attempt:
                _receive(url, part, label, {"Authorization": authorization} if authorization else {})
                patiently(os.replace, part, target)
    except (ImportError, ValueError, httpx2.InvalidURL, ssl.SSLError) as error:  # httpx2 cannot build its client
        cure = "check the address, and variables such as ALL_PROXY and SSL_CERT_FILE"
        raise AssetError(f"{url} cannot be downloaded", str(error), cure) from error
    except (httpx2.HTTPError, FileNotFoundError) as error:
        reason = f"HTTP Error {error.response.status_code}" if isinstance(error, httpx2.HTTPStatusError) else str(error)
        kept = f", and the next try continues after {_size(part)} bytes" if _size(part) else ""
        raise AssetError(f"{url} cannot be downloaded", reason + kept) from error
    _validator_file(part).unlink(missing_ok=True)


def _may_pass(error: BaseException) -> bool:
    """Whether another attempt may succeed. Without locks, another process may have taken the file."""
    if isinstance(error, httpx2.HTTPStatusError):
        return error.response.is_server_error or error.response.status_code in TEMPORARY
    return isinstance(error, (httpx2.TransportError, FileNotFoundError))


def _pause(state: tenacity.RetryCallState) -> float:
    """The seconds before the next attempt, which the server may prescribe."""
    error = state.outcome.exception() if state.outcome else None
    headers = error.response.headers if isinstance(error, httpx2.HTTPStatusError) else httpx2.Headers()
    limit = re.search(r";\s*r=0\s*;\s*t=(\d+)", headers.get("RateLimit", ""))  # none remain for t seconds, rounded
    return max(PAUSE, _seconds(headers.get("Retry-After", "").strip()), float(limit[1]) + 1 if limit else 0)


def _seconds(retry_after: str) -> float:
    """The wait that a header Retry-After requests, in seconds or as a date (RFC 9110, 10.2.3)."""
    if retry_after.isdecimal():
        return float(retry_after)
    date = email.utils.parsedate_tz(retry_after)
    return email.utils.mktime_tz(date) - time.time() if date else 0.0


def _receive(url: str, part: Path, label: str, credentials: dict[str, str]) -> None:
    """Write what is missing of the file, or all of it if the server sends no parts or the file has changed there.

    Bytes are written at their positions, not appended, so two processes without a lock write the same file.
    """
    received, note = _size(part), _validator_file(part)
    validator = note.read_text(encoding="utf-8") if received and note.is_file() else ""
    headers = {"User-Agent": "everypoint", "Accept-Encoding": "identity"} | credentials
    headers |= {"Range": f"bytes={received}-"} if received else {}
    headers |= {"If-Range": validator} if validator else {}
    with httpx2.stream("GET", url, headers=headers, timeout=TIMEOUT, follow_redirects=True) as response:
        if response.status_code == HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE:
            part.unlink(missing_ok=True)
        if response.raise_for_status().status_code != HTTPStatus.PARTIAL_CONTENT:
            received = 0
            if validator != (current := _validator(response.headers)):
                if validator:
                    part.unlink(missing_ok=True)  # the beginning of another version
                atomic.write_text(note, current)
        expected = received + int(response.headers.get("Content-Length") or 0)
        with (
            open(os.open(part, WRITE, 0o666), "wb") as file,
            Progress(math.ceil(expected / BLOCK), label, unit="MB", skipped=received // BLOCK, logger=log) as progress,
        ):
            if _size(part) < received:
                raise FileNotFoundError(f"{part} was removed")
            file.seek(received)
            for block in response.iter_bytes():
                received += file.write(block)
                progress.advance(math.ceil(received / BLOCK) - progress.done)
            file.truncate()


def _validator(headers: httpx2.Headers) -> str:
    """What identifies this version of the file in a header If-Range, which takes no weak tag."""
    tag = headers.get("ETag", "")
    return tag if tag.startswith('"') else headers.get("Last-Modified", "")


def _validator_file(part: Path) -> Path:
    return part.with_suffix(".version")


def _size(path: Path) -> int:
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0
