"""An append-only file of records, each a JSON header with a payload of bytes.

A writer that is killed leaves at most one incomplete record at the end. Its checksum reveals it, and the next writer
cuts it off.
"""

import contextlib
import json
import os
import struct
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts.atomic import atomic_path, disk_error, plain

PREFIX = struct.Struct("<IQI")  # bytes of the header, bytes of the payload, CRC-32 of both


class Record(NamedTuple):
    """The header of a record, and where its payload starts and ends in the file."""

    header: dict[str, Any]
    start: int
    end: int


def read_records(path: Path, offset: int = 0, *, verify: bool = True) -> Iterator[Record]:
    """The complete records from an offset on; none if there is no file. Without ``verify``, payloads are not read."""
    with contextlib.suppress(FileNotFoundError, struct.error, ValueError), open(path, "rb") as file:
        size = os.fstat(file.fileno()).st_size
        while True:
            file.seek(offset)
            header_bytes, payload_bytes, checksum = PREFIX.unpack(file.read(PREFIX.size))
            start = offset + PREFIX.size + header_bytes
            if (offset := start + payload_bytes) > size:
                return
            header = file.read(header_bytes)
            if verify and zlib.crc32(file.read(payload_bytes), zlib.crc32(header)) != checksum:
                return
            yield Record(json.loads(header), start, offset)


class Journal:
    """A journal for its only writer. ``records`` are those in the file, the oldest first."""

    def __init__(self, path: Path) -> None:
        self.path, self.records = path, list(read_records(path))

    def append(self, header: dict[str, Any], payload: bytes = b"", *, sync: bool = True) -> Record:
        """Add a record. With ``sync`` it survives a crash of the machine, and otherwise only one of the process."""
        text, offset = json.dumps(plain(header)).encode(), self.records[-1].end if self.records else 0
        try:
            self.path.parent.mkdir(parents=True, exist_ok=True)
            with open(self.path, "ab") as file:
                if file.tell() != offset:
                    file.truncate(offset)
                file.write(PREFIX.pack(len(text), len(payload), zlib.crc32(payload, zlib.crc32(text))) + text)
                file.write(payload)
                file.flush()
                if sync:
                    os.fsync(file.fileno())
        except OSError as error:
            raise disk_error(self.path, error) from error
        start = offset + PREFIX.size + len(text)
        self.records.append(Record(header, start, start + len(payload)))
        return self.records[-1]

    def payload(self, record: Record) -> bytes:
        """The payload of one of its records."""
        with open(self.path, "rb") as file:
            file.seek(record.start)
            return file.read(record.end - record.start)

    def keep_only(self, records: list[Record]) -> None:
        """Replace the file with one that has only these of its records."""
        if not records:
            self.clear()
        elif len(records) < len(self.records):
            with atomic_path(self.path) as temporary:
                kept = Journal(temporary)
                for record in records:
                    kept.append(record.header, self.payload(record), sync=False)
            self.records = kept.records

    def clear(self) -> None:
        """Delete the file and forget its records."""
        self.path.unlink(missing_ok=True)
        self.records = []
