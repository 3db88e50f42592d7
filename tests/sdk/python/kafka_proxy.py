"""Adds TLS with client certificates, and SASL, to one broker of librdkafka's mock cluster.

    kafka_proxy.py BROKER FOLDER

The folder has `ca.pem`, `server.pem` and `server.key`. The script also serves a token endpoint.
"""

import base64
import hashlib
import hmac
import socket
import ssl
import struct
import sys
import threading
from collections.abc import Generator
from http.server import BaseHTTPRequestHandler, HTTPServer

HOST, USER, PASSWORD = "127.0.0.1", b"needle", b"secret"
# The keys of requests (Kafka protocol guide).
SASL_HANDSHAKE, API_VERSIONS, SASL_AUTHENTICATE = 17, 18, 36
UNSUPPORTED_VERSION = 35
SASL_AUTHENTICATION_FAILED = 58

# Gets the messages of a client, and yields each answer with whether the client is signed in.
Exchange = Generator[tuple[bytes, bool], bytes, None]


def plain() -> Exchange:
    if (yield b"", False).split(b"\0")[1:] == [USER, PASSWORD]:
        yield b"", True


def bearer() -> Exchange:
    """The server of RFC 7628."""
    if b"\1auth=Bearer token\1" in (yield b"", False):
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
    apis += [struct.pack(">hhh", SASL_HANDSHAKE, 0, 1), struct.pack(">hhh", SASL_AUTHENTICATE, 0, 0)]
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
            simple = {b"PLAIN": plain(), b"OAUTHBEARER": bearer()}
            exchange = simple.get(body[2:]) or scram("sha" + body[-3:].decode())
            next(exchange)
            answer += struct.pack(">hi", 0, 1) + body
        elif key == SASL_AUTHENTICATE:
            try:
                reply, is_signed_in = exchange.send(body[4:])
                answer += struct.pack(">hh", 0, -1) + sized(reply)
            except StopIteration:
                answer += struct.pack(">hh5si", SASL_AUTHENTICATION_FAILED, 5, b"wrong", 0)
        elif key == API_VERSIONS and version > 2:
            answer += struct.pack(">hi", UNSUPPORTED_VERSION, 0)
        elif key == API_VERSIONS or is_signed_in:
            broker.sendall(sized(request))
            answer = receive(broker)
            answer = with_sasl(answer) if key == API_VERSIONS else answer.replace(mock, own)
        else:
            return
        client.sendall(sized(answer))


def start_proxy(port: int, folder: str) -> int:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(f"{folder}/server.pem", f"{folder}/server.key")
    tls.load_verify_locations(f"{folder}/ca.pem")
    tls.verify_mode = ssl.CERT_REQUIRED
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


class TokenEndpoint(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        form = self.rfile.read(int(self.headers["content-length"]))
        client = base64.b64decode(self.headers["authorization"].removeprefix("Basic "))
        if form != b"grant_type=client_credentials" or client.split(b":") != [USER, PASSWORD]:
            self.send_error(401)
            return
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b'{"access_token": "token", "expires_in": 3600}')


def main() -> None:
    port = start_proxy(int(sys.argv[1].split(":")[1]), sys.argv[2])
    provider = HTTPServer((HOST, 0), TokenEndpoint)
    print(f"listening on kafka {HOST}:{port}", file=sys.stderr)
    print(f"listening on oidc {HOST}:{provider.server_port}", file=sys.stderr)
    print("ready", file=sys.stderr)
    provider.serve_forever()


main()
