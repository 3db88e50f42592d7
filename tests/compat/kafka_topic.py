"""Serves one partition of the topic `logs`, with the Kafka requests that a reader needs.

It denies the consumer group, because the user of a released version needs no right to one.
"""

from __future__ import annotations

import contextlib
import socketserver
import struct
import threading

from inputs import START_NS
from wire import varint

PRODUCE = 0
FETCH = 1
LIST_OFFSETS = 2
METADATA = 3
FIND_COORDINATOR = 10
API_VERSIONS = 18
# librdkafka concludes the format of messages from the version of Produce (rdkafka_feature.c).
VERSIONS = {
    PRODUCE: 3,
    FETCH: 4,
    LIST_OFFSETS: 2,
    METADATA: 4,
    FIND_COORDINATOR: 0,
    API_VERSIONS: 0,
}
GROUP_AUTHORIZATION_FAILED = 30
UNSUPPORTED_VERSION = 35
FETCH_WAIT_SECONDS = 0.1
EARLIEST = -2
# One topic with the one partition 0, which has no error.
PARTITION = struct.pack(">ih4siih", 1, 4, b"logs", 1, 0, 0)


class Topic(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Connection)
        self.messages: list[bytes] = []
        self.fetched = -1
        self.changed = threading.Condition()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def offer(self, messages: list[bytes]) -> None:
        with self.changed:
            self.messages = messages
            self.fetched = -1

    def is_read(self, seconds: float) -> bool:
        """Waits until a reader asks for the offset behind the last message."""
        with self.changed:
            return self.changed.wait_for(lambda: self.fetched == len(self.messages), seconds)

    def answer(self, key: int, version: int, request: bytes) -> bytes:
        end = len(self.messages)
        if key == API_VERSIONS:
            head = struct.pack(">hi", UNSUPPORTED_VERSION if version else 0, len(VERSIONS))
            return head + b"".join(struct.pack(">hhh", k, 0, v) for k, v in VERSIONS.items())
        if key == FIND_COORDINATOR:
            return struct.pack(">hihi", GROUP_AUTHORIZATION_FAILED, -1, 0, -1)
        if key == METADATA:
            broker = struct.pack(">iih9sih", 1, 0, 9, b"127.0.0.1", self.server_address[1], -1)
            topic = struct.pack(">ihh4s?ihiiii", 1, 0, 4, b"logs", False, 1, 0, 0, 0, 0, 0)
            return bytes(4) + broker + struct.pack(">hi", -1, 0) + topic
        if key == LIST_OFFSETS:
            (time,) = struct.unpack(">q", request[-8:])
            return bytes(4) + PARTITION + struct.pack(">qq", -1, 0 if time == EARLIEST else end)
        (offset,) = struct.unpack(">q", request[-12:-4])
        with self.changed:
            self.fetched = offset
            self.changed.notify_all()
            if offset == end:
                self.changed.wait(FETCH_WAIT_SECONDS)
        batches = b"".join(batch(at, self.messages[at]) for at in range(offset, end))
        return bytes(4) + PARTITION + struct.pack(">qqii", end, end, 0, len(batches)) + batches


class Connection(socketserver.StreamRequestHandler):
    server: Topic

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):
            while request := self.rfile.read(int.from_bytes(self.rfile.read(4), "big")):
                key, version = struct.unpack_from(">hh", request)
                answer = request[4:8] + self.server.answer(key, version, request)
                self.wfile.write(struct.pack(">i", len(answer)) + answer)


def batch(offset: int, message: bytes) -> bytes:
    """Returns a record batch of version 2 with one message, which has no key and no headers."""
    record = b"\0\0\0\1" + varint(2 * len(message)) + message + b"\0"
    time_ms = START_NS // 10**6 + 7_300_000 + offset
    checked = struct.pack(">hiqqqhii", 0, 0, time_ms, time_ms, -1, -1, -1, 1)
    checked += varint(2 * len(record)) + record
    return struct.pack(">qiibI", offset, 9 + len(checked), 0, 2, crc32c(checked)) + checked


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF
