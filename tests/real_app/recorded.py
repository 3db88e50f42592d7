"""Reads a recording of faults, and sends it to a fresh server. Needs only the standard library."""

import json
import lzma
import os
import re
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlencode
from urllib.request import ProxyHandler, build_opener

Json = dict[str, Any]

TIMEOUT_S = 300
# pino-http logs all headers, so `traceparent` must go too.
TRACE_KEYS = {"trace_id", "span_id", "trace_flags", "traceparent"}


@dataclass(frozen=True)
class Recording:
    """A folder with cases.json, and the logs and spans of each baseline and each case."""

    folder: Path

    def cases(self) -> dict[str, Json]:
        """Return the times and the right answer of each case."""
        cases: dict[str, Json] = json.loads((self.folder / "cases.json").read_text())
        return cases

    def read(self, part: str, kind: str) -> list[Json]:
        """Return the `logs` or the `spans` of a baseline or a case."""
        with lzma.open(self.folder / f"{part}.{kind}.jsonl.xz") as lines:
            return [json.loads(line) for line in lines]

    def files(self, parts: list[str], with_spans: bool) -> list[list[Json]]:
        """Return what to send. Without spans, the logs lose their trace and span ids."""
        logs = [line for part in parts for line in self.read(part, "logs")]
        if not with_spans:
            return [[_without_traces(line) for line in logs]]
        return [[export for part in parts for export in self.read(part, "spans")], logs]


@dataclass(frozen=True)
class Replay:
    """A server that has a part of a recording."""

    url: str

    def get(self, path: str, **parameters: int) -> Json:
        """Return the answer of a route below /api/v1."""
        url = f"{self.url}/api/v1/{path}?{urlencode(parameters)}"
        with build_opener(ProxyHandler({})).open(url, timeout=TIMEOUT_S) as response:
            answer: Json = json.load(response)
        return answer


@contextmanager
def replaying(program: Path, files: list[list[Json]]) -> Iterator[Replay]:
    """Run a fresh server with the files until the block ends."""
    ports = [f"--{name}=127.0.0.1:0" for name in ("http", "otlp-http", "otlp-grpc")]
    # Variables of the developer's own needle must not lead to its data or its server.
    variables = {"PATH": os.environ["PATH"]}
    with tempfile.TemporaryDirectory() as folder, Path(folder, "log").open("wb") as log:
        command = [str(program), "serve", "--data", "data", *ports]
        server = subprocess.Popen(command, stderr=log, cwd=folder, env=variables)
        try:
            url = _poll_url(server, Path(log.name))
            for number, values in enumerate(files):
                file = Path(folder, f"{number}.jsonl")
                file.write_text("".join(json.dumps(value) + "\n" for value in values))
                command = [str(program), "send", "--quiet", "--url", url, str(file)]
                subprocess.run(command, env=variables, timeout=TIMEOUT_S, check=True)
            yield Replay(url)
        finally:
            server.kill()
            server.wait()


def _poll_url(server: "subprocess.Popen[bytes]", log: Path) -> str:
    deadline = time.monotonic() + TIMEOUT_S
    while "\nready\n" not in (text := log.read_text()):
        assert server.poll() is None, f"the server exited:\n{log.read_text()}"
        assert time.monotonic() < deadline, f"the start timed out:\n{text}"
        time.sleep(0.05)
    addresses = dict(re.findall(r"listening on (\S+) (\S+)", text))
    return f"http://{addresses['http']}"


def _without_traces(line: Json) -> Json:
    return {
        key: _without_traces(value) if isinstance(value, dict) else value
        for key, value in line.items()
        if key not in TRACE_KEYS
    }
