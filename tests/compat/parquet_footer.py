"""Reads the columns of a Parquet file from its footer, which is in Thrift's compact protocol."""

from __future__ import annotations

import io
from collections.abc import Iterator
from typing import Any

# A number, bytes, a list, or a struct as a dictionary by field number.
Thrift = Any

# The numbers are those of parquet.thrift.
PHYSICAL = ["boolean", "int32", "int64", "int96", "float", "double", "binary", "fixed"]
REPETITIONS = ["required", "optional", "repeated"]
LOGICAL = {1: "string", 2: "map", 3: "list", 8: "timestamp", 10: "integer"}
UNITS = {1: "ms", 2: "us", 3: "ns"}


def parquet_columns(file: bytes) -> dict[str, str]:
    """Returns the type of each column and group, by its path."""
    if not file.endswith(b"PAR1"):
        raise ValueError("not Parquet")
    length = int.from_bytes(file[-8:-4], "little")
    schema = iter(read_struct(io.BytesIO(file[-8 - length : -8]))[2])
    return dict(children(next(schema), schema, ""))


def children(group: Thrift, schema: Iterator[Thrift], prefix: str) -> Iterator[tuple[str, str]]:
    for _ in range(group.get(5, 0)):
        element = next(schema)
        path = prefix + element[4].decode()
        yield path, " ".join(type_words(element))
        yield from children(element, schema, f"{path}/")


def type_words(element: Thrift) -> Iterator[str]:
    yield REPETITIONS[element[3]]
    yield PHYSICAL[element[1]] if 1 in element else "group"
    if 2 in element:
        yield str(element[2])
    for number, details in element.get(10, {}).items():
        name = LOGICAL.get(number, f"logical-{number}")
        yield name
        if name == "timestamp":
            yield f"{UNITS[min(details[2])]} {'utc' if details[1] else 'local'}"
        if name == "integer":
            yield f"{details[1]} {'signed' if details[2] else 'unsigned'}"


def read_struct(stream: io.BytesIO) -> dict[int, Thrift]:
    fields = {}
    number = 0
    while head := stream.read(1)[0]:
        number = number + (head >> 4) if head >> 4 else read_value(stream, 4)
        kind = head & 15
        fields[number] = kind == 1 if kind <= 2 else read_value(stream, kind)
    return fields


def read_value(stream: io.BytesIO, kind: int) -> Thrift:
    if kind <= 3:
        return stream.read(1)[0]
    if kind <= 6:
        zigzag = read_varint(stream)
        return (zigzag >> 1) ^ -(zigzag & 1)
    if kind <= 8:
        return stream.read(8 if kind == 7 else read_varint(stream))
    if kind == 9:
        head = stream.read(1)[0]
        count = head >> 4 if head >> 4 < 15 else read_varint(stream)
        return [read_value(stream, head & 15) for _ in range(count)]
    return read_struct(stream)


def read_varint(stream: io.BytesIO) -> int:
    byte = stream.read(1)[0]
    return byte if byte < 128 else byte - 128 + (read_varint(stream) << 7)
