"""Cuts a period out of the logs and spans of a run, and moves it in time.

Each fault is moved to the end of the baseline, so its past has no other fault.
"""

import json
import lzma
from collections.abc import Iterator
from copy import deepcopy
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path

from deployment import LogFile
from server import Json

SECOND_NS = 10**9


@dataclass(frozen=True)
class Period:
    """A part of a run, in whole Unix seconds, because nginx logs no finer times."""

    name: str
    start_s: int
    end_s: int
    shift_s: int = 0

    def contains(self, time_s: float) -> bool:
        """Tell whether a time of the run is in the period."""
        return self.start_s <= time_s < self.end_s


def read_lines(files: list[LogFile]) -> list[Json]:
    """Read the JSON lines of all processes in the order of time. Banners are left out."""
    lines = [
        {**file.labels, **json.loads(text)}
        for file in files
        for text in file.path.read_text().splitlines()
        if text.startswith('{"')
    ]
    return sorted(lines, key=_time_s)


def write_period(period: Period, lines: list[Json], exports: list[Json], folder: Path) -> None:
    """Write the lines of a period, and the spans that ended in it."""
    moved = (_move_line(line, period.shift_s) for line in lines if period.contains(_time_s(line)))
    _write(folder / f"{period.name}.logs.jsonl.xz", moved)
    _write(folder / f"{period.name}.spans.jsonl.xz", _cut_exports(exports, period))


def _time_key(line: Json) -> str:
    return "timestamp" if "timestamp" in line else "time"


def _time_s(line: Json) -> float:
    time = line[_time_key(line)]
    # pino writes milliseconds.
    return time / 1000 if isinstance(time, int) else _parse_time(time).timestamp()


def _parse_time(text: str) -> datetime:
    return datetime.fromisoformat(text.replace("Z", "+00:00"))


def _move_line(line: Json, shift_s: int) -> Json:
    key = _time_key(line)
    time = line[key]
    if isinstance(time, int):
        return {**line, key: time + 1000 * shift_s}
    # The fraction and the zone keep the spelling of the logger.
    seconds = (_parse_time(time) + timedelta(seconds=shift_s)).strftime("%Y-%m-%dT%H:%M:%S")
    return {**line, key: seconds + time[len(seconds) :]}


def _cut_exports(exports: list[Json], period: Period) -> Iterator[Json]:
    for export in exports:
        for resource in export["resourceSpans"]:
            scopes = [_cut_scope(scope, period) for scope in resource["scopeSpans"]]
            if kept := [scope for scope in scopes if scope["spans"]]:
                yield {"resourceSpans": [{**resource, "scopeSpans": kept}]}


def _cut_scope(scope: Json, period: Period) -> Json:
    spans = [
        _move_span(span, period.shift_s)
        for span in scope["spans"]
        if period.contains(int(span["endTimeUnixNano"]) / SECOND_NS)
    ]
    return {**scope, "spans": spans}


def _move_span(span: Json, shift_s: int) -> Json:
    moved = deepcopy(span)
    for owner in [moved, *moved.get("events", [])]:
        for key in owner.keys() & {"startTimeUnixNano", "endTimeUnixNano", "timeUnixNano"}:
            owner[key] = str(int(owner[key]) + shift_s * SECOND_NS)
    return moved


def _write(path: Path, values: Iterator[Json]) -> None:
    with lzma.open(path, "wt", encoding="utf-8", preset=1) as file:
        file.writelines(json.dumps(value) + "\n" for value in values)
