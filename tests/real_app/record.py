"""Runs the application, and replaces the files in `recording` with what it exported.

`make record IN=real_app` runs this script.
"""

import gzip
import json
import sys
import tempfile
from dataclasses import asdict
from pathlib import Path

from commands import run
from json_server import Response, serving_json
from scenario import Load, run_scenario
from scrubber import Scrubber, leftover_names, leftover_paths
from server import Json
from services import PRICES, SOURCES, VENV, Exporter

RECORDING = Path(__file__).resolve().parent / "recording"
# 200 requests in about two minutes. The worker's heartbeat needs that time to show.
LOAD = Load(rounds=5, interval_s=0.4, seed=1)
SIGNALS = {"traces": "resourceSpans", "logs": "resourceLogs"}
COMPRESSED_BYTES_MAX = 300_000


def main() -> None:
    """Record, and write the files unless they would name the machine or be too large."""
    received: list[Json] = []

    def receive(export: Json) -> Response:
        received.append(export)
        return Response({})

    with tempfile.TemporaryDirectory() as folder, serving_json(0, receive) as port:
        exporter = Exporter(f"http://127.0.0.1:{port}", is_json=True)
        outcome = run_scenario(LOAD, exporter, Path(folder))
        access_log = outcome.access_log.read_text()

    scrubber = Scrubber({**_neutral_folders(), folder: "/app"}, outcome.ports)
    exports = [scrubber.scrub(export) for export in received]
    everything = [exports, access_log]
    if leftovers := leftover_paths(everything) | leftover_names(everything):
        sys.exit(f"the recording has {sorted(leftovers)}: add a replacement to the scrubber")

    files = {
        "nginx.log": access_log.encode(),
        "ledger.jsonl": _json_lines([asdict(entry) for entry in outcome.ledger]),
    }
    for signal, key in SIGNALS.items():
        lines = _json_lines([export for export in exports if key in export])
        files[f"{signal}.jsonl.gz"] = gzip.compress(lines, mtime=0)
    size = sum(len(gzip.compress(content)) for content in files.values())
    if size > COMPRESSED_BYTES_MAX:
        sys.exit(f"the recording has {size} bytes, at most {COMPRESSED_BYTES_MAX}: send less")
    for name, content in files.items():
        (RECORDING / name).write_bytes(content)
    print(f"recorded {len(outcome.ledger)} requests in {size} compressed bytes")


def _neutral_folders() -> dict[str, str]:
    """Map the folders of this machine to those of a container."""
    library = run(VENV / "bin/python", "-c", "import os; print(os.path.dirname(os.__file__))")
    python = Path(library.strip())
    node = run("node", "--print", "process.execPath")
    return {
        str(SOURCES): "/app",
        str(PRICES): "/app",
        str(VENV): "/app/.venv",
        str(python): f"/usr/local/lib/{python.name}",
        node.strip(): "/usr/local/bin/node",
    }


def _json_lines(values: list[Json]) -> bytes:
    return "".join(json.dumps(value, separators=(",", ":")) + "\n" for value in values).encode()


if __name__ == "__main__":
    main()
