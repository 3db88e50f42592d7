"""Serves JSON over HTTP from a thread, for the mocks and the recorder."""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

from commands import POLL_INTERVAL_S
from server import Json


@dataclass(frozen=True)
class Response:
    """The answer to one request."""

    body: Json
    status: int = 200
    headers: dict[str, str] = field(default_factory=dict)


@contextmanager
def serving_json(port: int, respond: Callable[[Json], Response]) -> Iterator[int]:
    """Answer all paths on loopback until the block ends, and yield the port."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self._send(respond({}))

        def do_POST(self) -> None:
            self._send(respond(json.loads(self._read_body())))

        def log_message(self, format: str, *args: object) -> None:
            pass

        def _read_body(self) -> bytes:
            if length := self.headers["Content-Length"]:
                return self.rfile.read(int(length))
            # The exporters of Node.js send chunks.
            body = b""
            while size := int(self.rfile.readline(), 16):
                body += self.rfile.read(size)
                self.rfile.readline()
            self.rfile.readline()
            return body

        def _send(self, response: Response) -> None:
            body = json.dumps(response.body).encode()
            self.send_response(response.status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            for name, value in response.headers.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

    with ThreadingHTTPServer(("127.0.0.1", port), Handler) as server:
        thread = Thread(target=server.serve_forever, args=[POLL_INTERVAL_S])
        thread.start()
        try:
            yield server.server_port
        finally:
            server.shutdown()
            thread.join()
