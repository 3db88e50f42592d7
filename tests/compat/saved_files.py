"""Checks the files of a new recording."""

from __future__ import annotations

import re
import socket
import tempfile
from collections.abc import Iterator
from pathlib import Path

from cases import HERE

ROOT = HERE.parent.parent
# A shorter host name occurs in compressed bytes by chance.
HOST_NAME_CHARACTERS_MIN = 6


def missing_formats(folder: Path) -> Iterator[str]:
    """Yields a message for each kind of shard or unflushed request that the recording lacks."""
    for name in ("data", "store"):
        for signal in ("logs", "spans"):
            if not any((folder / name).glob(f"default/{signal}/*/*-c.parquet")):
                yield f"{name} has no compound shard of {signal}"
    log = b"".join(file.read_bytes() for file in folder.glob("data/_needle/wal/*.wal"))
    # A frame begins with its magic bytes, its version and the format of its request.
    stored = {frame[0] for frame in re.findall(rb"(?s)NDLF.(.)\0\0", log)}
    source = (ROOT / "storage/src/wal/request.rs").read_text(encoding="utf-8")
    formats = re.findall(r"(\w+) = \((\d+), ", source)
    if not formats:
        yield "found no request formats: adapt tests/compat/saved_files.py"
    for name, number in formats:
        if int(number) not in stored:
            yield f"the write-ahead log has no request of the format {name}"


def machine_details(folder: Path) -> Iterator[str]:
    """Yields a message for each file that contains a path or the name of this machine."""
    marks = [f"{tempfile.gettempdir()}/", f"{Path.home()}/", str(ROOT)]
    if len(socket.gethostname()) >= HOST_NAME_CHARACTERS_MIN:
        marks.append(socket.gethostname())
    for file in filter(Path.is_file, folder.rglob("*")):
        content = file.read_bytes()
        yield from (f"{file} contains {mark}" for mark in marks if mark.encode() in content)
