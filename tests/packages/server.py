"""Starts an installed needle, and uses it from the command line and a browser."""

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

import pytest

from commands import ENVIRONMENT, REPOSITORY, TIMEOUT_S, Argument, require, run

# GitHub's runners have it there too (actions/runner-images, install-chrome.sh for macOS).
CHROME_ON_MACOS = "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome"
POLL_INTERVAL_S = 0.05
REQUEST_ID = "7c1f4b52-93ad-4e06-b8d1-52e0a6c3f914"
# What the journey of `send_request` shows. The service `billing` only logs.
JOURNEY_TEXTS = ["gateway", "POST /checkout", "orders", "reserve stock", "billing"]


@dataclass(frozen=True)
class Server:
    """A running server, and the command that starts its program."""

    needle: Sequence[Argument]
    url: str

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

    def assert_browser_shows(self, request: str, texts: Sequence[str]) -> None:
        """Check the page of a journey."""
        chromium = require(os.environ.get("CHROMIUM", "chromium"), "google-chrome", CHROME_ON_MACOS)
        if not (REPOSITORY / "web/ui/node_modules/playwright-core").is_dir():
            pytest.skip("playwright-core is not installed: run `npm ci` in web/ui")
        variables = [f"CHROMIUM={chromium}", f"NEEDLE_URL={self.url}"]
        script = REPOSITORY / "tests/packages/journey.mjs"
        run("env", *variables, require("node"), script, request, *texts)


@contextmanager
def serving(needle: Sequence[Argument], *arguments: Argument) -> Iterator[Server]:
    """Run a server until the block ends. It must then exit cleanly on SIGTERM."""
    with tempfile.TemporaryDirectory() as folder, Path(folder, "log").open("wb") as log:
        process = subprocess.Popen([*needle, *arguments], stderr=log, cwd=folder, env=ENVIRONMENT)
        try:
            addresses = _poll_addresses(process, Path(log.name))
            yield Server(needle, f"http://{addresses['http']}")
            process.terminate()
            assert process.wait(TIMEOUT_S) == 0, Path(log.name).read_text()
        finally:
            process.kill()
            process.wait()


def _poll_addresses(process: "subprocess.Popen[bytes]", log: Path) -> dict[str, str]:
    deadline = time.monotonic() + TIMEOUT_S
    while "\nready\n" not in (text := log.read_text()):
        assert process.poll() is None, f"the server exited:\n{log.read_text()}"
        assert time.monotonic() < deadline, f"the start timed out:\n{text}"
        time.sleep(POLL_INTERVAL_S)
    return dict(re.findall(r"listening on (\S+) (\S+)", text))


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
