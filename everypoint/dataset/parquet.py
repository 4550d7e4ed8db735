"""What both kinds of Parquet files share: the version of the schema, checksums, and errors that name the file."""

import contextlib
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.parquet as pq

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.read_errors import unless_damaged
from everypoint.base.artifacts.runs.removal import move_edits_aside
from everypoint.dataset.layout import SCHEMA_VERSION
from everypoint.errors import ArtifactError, first_line, shown

KEY = b"everypoint"  # in the metadata of a file


@contextlib.contextmanager
def reading(path: Path, dictionaries: list[str] | None = None) -> Iterator[tuple[pq.ParquetFile, dict[str, Any]]]:
    """Yield an open file and our metadata in it; raises :class:`ArtifactError` if it is missing or damaged."""
    try:
        with pq.ParquetFile(
            path, read_dictionary=dictionaries, pre_buffer=False, page_checksum_verification=True
        ) as file:
            about = json.loads((file.metadata.metadata or {})[KEY])
            if about["schema_version"] > SCHEMA_VERSION:
                why = f"its schema has version {about['schema_version']}, and this release reads {SCHEMA_VERSION}"
                raise ArtifactError(f"{shown(path)} cannot be read", why, "update everypoint")
            yield file, about
    except FileNotFoundError as error:
        raise ArtifactError(f"{shown(path)} is missing", cure="run the workflow again") from error
    except PermissionError as error:
        raise ArtifactError(f"{shown(path)} cannot be read", str(error), "check its permissions") from error
    except (pa.ArrowInvalid, OSError, KeyError, ValueError) as error:
        why = shown(first_line(error))
        raise ArtifactError(f"{shown(path)} is damaged", why, "delete it and run the workflow again") from error


@contextlib.contextmanager
def writing(path: Path, schema: pa.Schema, about: dict[str, Any], **options: Any) -> Iterator[pq.ParquetWriter]:
    """Yield a writer whose file appears when the block ends. ``about`` is stored then, so the block may add to it.

    A file that another program has written there is moved aside first.
    """
    with atomic.atomic_path(path) as temporary:
        with pq.ParquetWriter(temporary, schema, store_schema=False, write_page_checksum=True, **options) as writer:
            yield writer
            writer.add_key_value_metadata({KEY: json.dumps({"schema_version": SCHEMA_VERSION} | about)})
        move_edits_aside([path], is_ours, root=path.parent.parent.parent)


def is_ours(path: Path) -> bool:
    """Whether :func:`writing` has made a file.

    Its footer is the record, which also survives a copy without hidden files: it has our metadata and no other.
    Programs that save a table drop it or add their own, and readers verify the checksums of the pages.
    """
    return unless_damaged(_metadata_keys, path) == {KEY}


def _metadata_keys(path: Path) -> set[bytes]:
    with reading(path) as (file, _):
        return set(file.metadata.metadata)
