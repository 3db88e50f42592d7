"""Starts needle, and uses it from the command line and through its API."""

import json
import os
import re
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlencode
from urllib.request import ProxyHandler, Request, build_opener

from commands import ENVIRONMENT, TIMEOUT_S, Argument, attempt, poll, run

Json = dict[str, Any]

FREE_PORTS = [f"--{name}=127.0.0.1:0" for name in ("http", "otlp-http", "otlp-grpc")]
REQUEST_ID = "7c1f4b52-93ad-4e06-b8d1-52e0a6c3f914"
# What the journey of `send_request` shows. The service `billing` only logs.
JOURNEY_TEXTS = ["gateway", "POST /checkout", "orders", "reserve stock", "billing"]


@dataclass(frozen=True)
class Server:
    """A running server, and the command that starts its program."""

    needle: Sequence[Argument]
    url: str
    # Its process, if it runs on this machine.
    pid: int = 0

    def get(self, path: str, **parameters: object) -> Json:
        """Return the answer of a route below /api/v1."""
        answer: Json = json.loads(
            _fetch(Request(f"{self.url}/api/v1/{path}?{urlencode(parameters)}"))
        )
        return answer

    def post(self, path: str, body: str = "", content_type: str = "application/json") -> None:
        """Post a body that the server must accept."""
        _fetch(Request(self.url + path, body.encode(), {"Content-Type": content_type}))

    def count(self, query: str) -> int:
        """Count the matching records."""
        return int(self.get("count", q=query)["count"])

    def records(self, query: str) -> list[Json]:
        """Return the matching records."""
        return list(self.get("search", q=query, limit=1000)["records"])

    def rows(self, query: str) -> list[list[Any]]:
        """Return the table of a query with steps."""
        return list(self.get("aggregate", q=query)["rows"])

    def output(self, command: str, *arguments: str) -> str:
        """Return what a command prints. It may find nothing."""
        done = attempt(*self.needle, command, "--url", self.url, *arguments)
        assert done.returncode in (0, 1), done.stderr
        return done.stdout

    def send(self, text: str, *flags: str) -> None:
        """Import log lines or OTLP requests."""
        run(*self.needle, "send", "--url", self.url, *flags, stdin=text)

    def send_request(self) -> None:
        """Send two spans and a log line with REQUEST_ID."""
        spans = [_span("gateway", "POST /checkout", 1), _span("orders", "reserve stock", 2)]
        self.send(json.dumps({"resourceSpans": spans}) + "\n")
        line = {"level": "error", "message": "card declined", "request_id": REQUEST_ID}
        self.send(json.dumps(line) + "\n", "--service", "billing")

    def assert_terminal_shows(self, request: str, texts: Sequence[str]) -> None:
        """Check the output of `needle trace`."""
        journey = run(*self.needle, "trace", "--url", self.url, request)
        for text in texts:
            assert text in journey, f"no {text!r} in:\n{journey}"


@contextmanager
def serving(*flags: Argument, needle: Sequence[Argument] = ()) -> Iterator[Server]:
    """Run a server on free ports until the block ends. It must then exit cleanly on SIGTERM.

    The default program is PROGRAM, and the default data folder is a temporary one.
    """
    needle = needle or [os.environ["PROGRAM"]]
    with tempfile.TemporaryDirectory() as folder, Path(folder, "log").open("wb") as log:
        data = [] if "--data" in flags else ["--data", "data"]
        command = [*needle, "serve", *data, *FREE_PORTS, *flags]
        process = subprocess.Popen(command, stderr=log, cwd=folder, env=ENVIRONMENT)
        try:
            addresses = poll_addresses(process, Path(log.name))
            yield Server(needle, f"http://{addresses['http']}", process.pid)
            process.terminate()
            assert process.wait(TIMEOUT_S) == 0, Path(log.name).read_text()
        finally:
            process.kill()
            process.wait()


def poll_addresses(process: "subprocess.Popen[bytes]", log: Path) -> dict[str, str]:
    """Wait until a server with this log is ready, and return its listeners by name."""

    def is_ready() -> bool:
        assert process.poll() is None, f"the server exited:\n{log.read_text()}"
        return "\nready\n" in log.read_text()

    poll("the start of the server", is_ready)
    return dict(re.findall(r"(?m)^listening on (\S+) (\S+)", log.read_text()))


def _fetch(request: Request) -> bytes:
    with build_opener(ProxyHandler({})).open(request, timeout=TIMEOUT_S) as response:
        return bytes(response.read())


def _span(service: str, name: str, depth: int) -> dict[str, object]:
    now_ns, half_ns = time.time_ns(), 10**9 // depth
    span = {
        "traceId": "3e8a1d0c5b7f42969c04d2a7e61b58f3",
        "spanId": f"{depth:016x}",
        "parentSpanId": f"{depth - 1:016x}" if depth > 1 else "",
        "name": name,
        "startTimeUnixNano": str(now_ns - half_ns),
        "endTimeUnixNano": str(now_ns + half_ns),
        "attributes": [{"key": "request_id", "value": {"stringValue": REQUEST_ID}}],
    }
    resource = {"attributes": [{"key": "service.name", "value": {"stringValue": service}}]}
    return {"resource": resource, "scopeSpans": [{"spans": [span]}]}
