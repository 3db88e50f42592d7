"""Runs the mock cluster of librdkafka, and produces numbered lines.

    kafka_broker.py LINES [CERTIFICATE KEY]

The mock has neither TLS nor SASL. With a certificate, a proxy before it adds both.
"""

import base64
import hashlib
import hmac
import json
import socket
import ssl
import struct
import sys
import threading
import time
from collections.abc import Generator

from confluent_kafka import Producer

HOST, USER, PASSWORD = "127.0.0.1", b"needle", b"secret"
# The keys of requests (Kafka protocol guide).
METADATA, SASL_HANDSHAKE, API_VERSIONS, SASL_AUTHENTICATE = 3, 17, 18, 36
SASL_AUTHENTICATION_FAILED = 58

# Gets the messages of a client, and yields each answer with whether the client is signed in.
Exchange = Generator[tuple[bytes, bool], bytes, None]


def plain() -> Exchange:
    if (yield b"", False).split(b"\0")[1:] == [USER, PASSWORD]:
        yield b"", True


def scram(digest: str) -> Exchange:
    """The server of RFC 5802."""
    first = (yield b"", False).split(b",", 2)[2]
    challenge = first.split(b",")[1] + b"server,s=" + base64.b64encode(b"salt") + b",i=4096"
    final, proof = (yield challenge, False).split(b",p=")
    signed = b",".join([first, challenge, final])
    salted = hashlib.pbkdf2_hmac(digest, PASSWORD, b"salt", 4096)
    key = hmac.digest(salted, b"Client Key", digest)
    signature = hmac.digest(hashlib.new(digest, key).digest(), signed, digest)
    if bytes(a ^ b for a, b in zip(key, signature, strict=True)) == base64.b64decode(proof):
        own = hmac.digest(hmac.digest(salted, b"Server Key", digest), signed, digest)
        yield b"v=" + base64.b64encode(own), True


def receive(connection: socket.socket) -> bytes:
    def exactly(length: int) -> bytes:
        data = b""
        while len(data) < length:
            if not (more := connection.recv(length - len(data))):
                raise ConnectionError
            data += more
        return data

    return exactly(int.from_bytes(exactly(4), "big"))


def sized(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


def with_sasl(versions: bytes) -> bytes:
    """A response to ApiVersions up to version 2, with the two requests of SASL."""
    count = int.from_bytes(versions[6:10], "big")
    apis = [versions[10 + 6 * at : 16 + 6 * at] for at in range(count)]
    apis = [api for api in apis if api[1] not in (SASL_HANDSHAKE, SASL_AUTHENTICATE)]
    apis += [struct.pack(">hhh", SASL_HANDSHAKE, 1, 1), struct.pack(">hhh", SASL_AUTHENTICATE, 0, 0)]
    return versions[:6] + struct.pack(">i", len(apis)) + b"".join(apis) + versions[10 + 6 * count :]


def relay(client: socket.socket, ports: tuple[int, int]) -> None:
    broker = socket.create_connection((HOST, ports[0]))
    mock, own = (HOST.encode() + struct.pack(">i", port) for port in ports)
    exchange, is_signed_in = plain(), False
    while True:
        request = receive(client)
        key, version, _, name_length = struct.unpack_from(">hhih", request)
        body, answer = request[10 + name_length :], request[4:8]
        if key == SASL_HANDSHAKE:
            exchange = plain() if body[2:] == b"PLAIN" else scram("sha" + body[-3:].decode())
            next(exchange)
            answer += struct.pack(">hi", 0, 1) + body
        elif key == SASL_AUTHENTICATE:
            try:
                reply, is_signed_in = exchange.send(body[4:])
                answer += struct.pack(">hh", 0, -1) + sized(reply)
            except StopIteration:
                answer += struct.pack(">hhi", SASL_AUTHENTICATION_FAILED, -1, 0)
        elif key == API_VERSIONS or is_signed_in:
            broker.sendall(sized(request))
            answer = receive(broker)
            if key == API_VERSIONS and version <= 2:
                answer = with_sasl(answer)
            elif key == METADATA:
                answer = answer.replace(mock, own)
        else:
            return
        client.sendall(sized(answer))


def start_proxy(port: int, certificate: str, key: str) -> int:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    listener = socket.create_server((HOST, 0))
    own: int = listener.getsockname()[1]

    def serve(client: socket.socket) -> None:
        try:
            relay(tls.wrap_socket(client, server_side=True), (port, own))
        except OSError:
            client.close()

    def accept() -> None:
        while True:
            threading.Thread(target=serve, args=[listener.accept()[0]], daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    return own


def main() -> None:
    lines, tls = int(sys.argv[1]), sys.argv[2:]
    producer = Producer({"test.mock.num.brokers": 1 if tls else 3, "compression.type": "lz4"})
    resource = {"attributes": [{"key": "service.name", "value": {"stringValue": "otlp"}}]}
    logs = [{"logRecords": [{"body": {"stringValue": "paid"}}]}]
    producer.produce("logs", json.dumps({"resourceLogs": [{"resource": resource, "scopeLogs": logs}]}))
    producer.produce("logs", b"\x00\x00\x00\x00\x07avro")
    producer.flush()
    port = next(iter(producer.list_topics().brokers.values())).port
    print(f"listening on kafka {HOST}:{start_proxy(port, *tls) if tls else port}", file=sys.stderr)
    print("ready", file=sys.stderr)
    for number in range(lines):
        producer.produce("logs", f"order {number}", partition=number % 4, headers=[("a", None)])
        if number % 60 == 59:
            producer.flush()
            time.sleep(0.1)
    producer.flush()
    print("produced all", file=sys.stderr)
    threading.Event().wait()


main()
