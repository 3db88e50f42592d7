"""Imports the files of real loggers, and compares each record with what the logger was told."""

import json
import math
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from datetime import datetime
from functools import cache
from pathlib import Path
from typing import Any

import pytest

import daemons
import writers
from commands import attempt
from events import Event, Expected, Log, all_events
from server import Server, serving

Record = dict[str, Any]
Writer = Callable[[list[Event], Path], dict[str, Log]]

LAYOUTS: dict[str, Writer] = {
    **dict.fromkeys(writers.PYTHON, writers.python),
    **dict.fromkeys(writers.LOGBACK, writers.logback),
    **dict.fromkeys(writers.PINO, writers.pino),
    **dict.fromkeys(daemons.NGINX, daemons.nginx),
    **dict.fromkeys(daemons.POSTGRESQL, daemons.postgresql),
}
# OpenTelemetry's severity numbers.
SEVERITIES = {"debug": 5, "info": 9, "warn": 13, "error": 17, "fatal": 21}


@pytest.fixture(scope="module")
def log_of(tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], Log]:
    """Run each logger once, when a test first asks for one of its layouts."""

    @cache
    def logs(writer: Writer) -> dict[str, Log]:
        return writer(all_events(), tmp_path_factory.mktemp(writer.__name__))

    return lambda layout: logs(LAYOUTS[layout])[layout]


@pytest.fixture
def server() -> Iterator[Server]:
    """Start a server for one file, so that records with a wrong service or time are seen too."""
    with serving() as started:
        yield started


@pytest.mark.parametrize("layout", LAYOUTS)
def test_each_event_is_one_record(
    layout: str, log_of: Callable[[str], Log], server: Server
) -> None:
    log = log_of(layout)
    before = time.time()
    server.send("", "--service", layout, str(log.path))
    # A line without a time gets the time of its arrival. Some loggers write whole seconds.
    start, end = (log.start, log.end) if log.has_times else (before, time.time())
    period = (math.floor(start), end)
    records = _search(server)

    # For each kind of difference, an example of each kind of message.
    faults: dict[str, dict[str, str]] = defaultdict(dict)
    if len(records) != len(log.records):
        faults["count"]["all"] = f"{len(records)} records of {len(log.records)} events"
    texts = [_text(record) for record in records]
    for expected in log.records:
        found = [record for record, text in zip(records, texts) if expected.mark in text]
        if len(found) != 1:
            faults["records"][expected.kind] = f"{len(found)} have {expected.mark}"
            continue
        for what, value in _differences(found[0], expected, layout, period):
            faults[what][expected.kind] = f"{expected.mark} has {value!r:.200}"
    marks = [expected.mark for expected in log.records if expected.kind != "server"]
    found_by_index = "\n".join(map(_text, _search(server, " OR ".join(marks))))
    for mark in marks:
        if mark not in found_by_index:
            faults["search"]["any"] = f"{mark} is not found"
    for text in texts:
        count = sum(expected.mark in text for expected in log.records)
        if count != 1:
            faults["merged" if count else "split off"]["any"] = f"{text!r:.200}"

    lines = [
        f"{what} ({', '.join(sorted(cases))}): {cases[min(cases)]}"
        for what, cases in faults.items()
    ]
    if lines:
        pytest.fail("\n".join([str(log.path), *lines]), pytrace=False)


def _differences(
    record: Record, expected: Expected, service: str, period: tuple[float, float]
) -> Iterator[tuple[str, object]]:
    if expected.level and record.get("severity_number") != SEVERITIES[expected.level]:
        yield "level", f"{record.get('severity')}, not {expected.level}"
    if record["service"] != service:
        yield "service", record["service"]
    # Python reads at most six digits of a fraction.
    seconds = datetime.fromisoformat(record["timestamp"][:26] + "+00:00").timestamp()
    if not period[0] <= seconds <= period[1]:
        yield "time", record["timestamp"]
    # needle also lists the id of a session, which PostgreSQL writes, among the request ids.
    session = record["attributes"].get("session_id")
    request_ids = [found for found in record.get("request_ids", []) if found != session]
    if request_ids != expected.request_ids:
        yield "request ids", request_ids
    # Some loggers indent the further lines of a message.
    body = str(record.get("body", ""))
    if not all(line.strip() in body for line in expected.message.splitlines()):
        yield "body", body
    text = _text(record)
    for detail in expected.details:
        if detail not in text:
            yield "details", f"no {detail}"


def _search(server: Server, *query: str) -> list[Record]:
    always = ["--since", "@0", "--until", "2100-01-01T00:00", "--limit", "0"]
    done = attempt(*server.needle, "grep", "--url", server.url, "--json", *always, *query)
    # The exit code 1 means that nothing was found.
    assert done.returncode in (0, 1), done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()]


def _text(record: Record) -> str:
    return "\n".join(map(str, [record.get("body", ""), *record["attributes"].values()]))
