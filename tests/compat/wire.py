"""Writes protobuf, and makes a gRPC call, without a library."""

from __future__ import annotations

import re
import socket
from typing import Any

# The frame types and flags of HTTP/2.
DATA = 0
HEADERS = 1
SETTINGS = 4
END_STREAM = 1
END_HEADERS = 4
# `grpc-status` and the digits in the Huffman code of HPACK (RFC 7541, appendix B).
STATUS_NAME = bytes.fromhex("9acac8b21234da8f")
DIGITS = [f"{code:05b}" for code in range(3)] + [f"{code:06b}" for code in range(25, 32)]


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, *parts: bytes) -> bytes:
    content = b"".join(parts)
    return varint(number << 3 | 2) + varint(len(content)) + content


def integer(number: int, value: int) -> bytes:
    return varint(number << 3) + varint(value)


def fixed64(number: int, value: int) -> bytes:
    return varint(number << 3 | 1) + value.to_bytes(8, "little")


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    head = len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big")
    return head + payload


def grpc_call(link: socket.socket, method: str, token: str, message: bytes) -> dict[str, Any]:
    """Returns the status of a call, and its response in hexadecimal digits."""
    headers = {
        ":method": "POST",
        ":scheme": "http",
        ":path": method,
        ":authority": "localhost",
        "content-type": "application/grpc",
        "te": "trailers",
        "authorization": f"Bearer {token}",
    }
    block = "".join(f"\0{len(key):c}{key}{len(value):c}{value}" for key, value in headers.items())
    link.sendall(
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
        + frame(SETTINGS, 0, 0, b"")
        + frame(HEADERS, END_HEADERS, 1, block.encode())
        + frame(DATA, END_STREAM, 1, b"\0" + len(message).to_bytes(4, "big") + message)
    )
    response = b""
    with link.makefile("rb") as frames:
        while True:
            head = frames.read(9)
            payload = frames.read(int.from_bytes(head[:3], "big"))
            if head[3] == DATA:
                response += payload
            if head[3] == HEADERS and head[4] & END_STREAM:
                return {"status": status_in(payload), "body": response.hex()}


def status_in(trailers: bytes) -> int:
    value = trailers.split(STATUS_NAME)[1]
    bits = "".join(f"{byte:08b}" for byte in value[1 : 1 + value[0] % 128])
    return int("".join(str(DIGITS.index(code)) for code in re.findall("|".join(DIGITS), bits)))
