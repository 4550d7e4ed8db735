"""Files of the Hugging Face Hub through its own client, which knows the user's mirror, token, proxy and cache."""

import functools
import logging
import os
import shutil
import tempfile
from http import HTTPStatus
from pathlib import Path

from everypoint.data.assets.registry import HubFile
from everypoint.errors import AssetError

log = logging.getLogger(__name__)
PRIVATE = ".hub-"  # begins the name of a cache that the hub's client uses for one download
LONGEST_TIMEOUT = 86_400  # seconds; users of mirrors set far more, but the client's connections overflow at 25 days


def address(file: HubFile) -> str:
    """The address of a file, on the mirror that HF_ENDPOINT names if it is set."""
    from huggingface_hub import hf_hub_url

    return hf_hub_url(file.repository, file.name, revision=file.revision)


def in_hub_cache(file: HubFile) -> Path | None:
    """The copy in the hub's cache, if some program has downloaded one. Opens no connection."""
    from huggingface_hub import try_to_load_from_cache

    found = try_to_load_from_cache(file.repository, file.name, revision=file.revision)
    return Path(found) if isinstance(found, str) else None


def download_from_hub(file: HubFile, target: Path, label: str, *, shared: bool) -> None:
    """Download a file to ``target``; with ``shared`` also into the hub's cache, for other programs.

    The hub's client drops what it has received when it gives up. So after a failed connection our own download takes
    over, which can be continued.

    Raises :class:`AssetError` if the hub refuses or cannot be reached.
    """
    import huggingface_hub as hub
    from huggingface_hub.errors import HfHubHTTPError
    from huggingface_hub.utils import build_hf_headers

    from everypoint.data.assets.web import download_url, partial_file

    url = address(file)
    hub.constants.HF_HUB_ETAG_TIMEOUT = min(hub.constants.HF_HUB_ETAG_TIMEOUT, LONGEST_TIMEOUT)
    for left in target.parent.glob(f"{PRIVATE}*"):  # by killed processes: the caller holds the lock of this folder
        shutil.rmtree(left, ignore_errors=True)
    if hub.constants.HF_HUB_OFFLINE:
        raise AssetError(f"{url} cannot be downloaded", "HF_HUB_OFFLINE is set")
    if not partial_file(url, target.parent).exists():
        try:
            _check_reachable(url)
            with tempfile.TemporaryDirectory(prefix=PRIVATE, dir=target.parent) as private:
                path = hub.hf_hub_download(
                    file.repository,
                    file.name,
                    revision=file.revision,
                    cache_dir=None if shared else private,
                    force_download=in_hub_cache(file) is not None,  # damaged, or the caller would have taken it
                )
                link_or_copy(Path(path), target)
            return
        except HfHubHTTPError as error:
            if (code := error.response.status_code) in (401, 403):
                why = f"HTTP Error {code}, so the hub may need a token (`hf auth login`)"
                raise AssetError(f"{url} cannot be downloaded", why) from error
            if code == HTTPStatus.TOO_MANY_REQUESTS:
                why = "the hub limits the number of requests, so try later or log in (`hf auth login`)"
                raise AssetError(f"{url} cannot be downloaded", why) from error
            log.info("%s: %s", label, error)
        except Exception as error:  # noqa: BLE001 - its network libraries differ by version; or its cache is full
            log.info("%s: %s", label, error)
    download_url(url, target, label, build_hf_headers().get("authorization", ""))


def _check_reachable(url: str) -> None:
    """Fail at once without a network, where a download would try for half a minute."""
    import huggingface_hub as hub
    from huggingface_hub.errors import HfHubHTTPError

    request = functools.partial(hub.get_hf_file_metadata, url, timeout=hub.constants.HF_HUB_ETAG_TIMEOUT)
    try:
        request()
    except HfHubHTTPError:  # the hub has answered, and its client knows which answers are worth a wait
        request(retry_on_errors=True)


def link_or_copy(source: Path, target: Path) -> None:
    """Give a file a second name, which takes no space, or copy it where the file system cannot."""
    try:
        os.link(source.resolve(), target)
    except OSError:
        shutil.copyfile(source, target)
