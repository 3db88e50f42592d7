"""Reads a recording of faults, and sends it to a fresh server."""

import json
import lzma
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from server import Json, Server, serving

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


@contextmanager
def replaying(program: Path, files: list[list[Json]]) -> Iterator[Server]:
    """Run a fresh server with the files until the block ends."""
    with serving(needle=[program]) as server, tempfile.TemporaryDirectory() as folder:
        for number, values in enumerate(files):
            file = Path(folder, f"{number}.jsonl")
            file.write_text("".join(json.dumps(value) + "\n" for value in values))
            server.send("", "--quiet", str(file))
        yield server


def _without_traces(line: Json) -> Json:
    return {
        key: _without_traces(value) if isinstance(value, dict) else value
        for key, value in line.items()
        if key not in TRACE_KEYS
    }
