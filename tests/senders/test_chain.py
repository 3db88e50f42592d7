"""Expects the same answers about the logs of the chain, whichever way they have arrived."""

import re
from collections import Counter
from collections.abc import Iterator

import pytest

from chain import LOGS_PER_REQUEST, REQUESTS, Chain, Way
from server import Server, serving

FAILED = sum(request.status >= 500 for request in REQUESTS)
PAID = len(REQUESTS) - FAILED
# Traefik's lines have no message.
MESSAGES = {
    "checkout": {"order placed": PAID, "not paid": FAILED},
    "payments": {
        "money taken": PAID,
        "request completed": PAID,
        "card declined": FAILED,
        "request errored": FAILED,
    },
}
PATHS = {"gateway": "/checkout", "payments": "/pay"}
# The text between the service and the attributes, in a row of `needle grep`.
PRINTED_MESSAGE = re.compile(r"^\S+ \S+ [A-Z]+ +\w+ +(.*?)(?:  |$)", re.MULTILINE)


@pytest.fixture(
    scope="module",
    params=[f"{way.value}-{state}" for way in Way for state in ("fresh", "flushed")],
)
def needle(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Server]:
    way, state = request.param.split("-")
    folder = tmp_path_factory.mktemp(request.param)
    with serving() as server:
        Chain(server, folder, Way(way)).run()
        if state == "flushed":
            server.post("/api/v1/admin/flush")
        yield server


def logs_of(service: str) -> str:
    return f"is:log service:{service}"


@pytest.mark.parametrize("service", MESSAGES)
def test_the_short_body_is_the_message(needle: Server, service: str) -> None:
    shown = Counter(log.get("short_body", log["body"]) for log in needle.records(logs_of(service)))
    assert shown == MESSAGES[service]


@pytest.mark.parametrize("service", MESSAGES)
def test_grep_prints_the_message(needle: Server, service: str) -> None:
    printed = Counter(PRINTED_MESSAGE.findall(needle.output("grep", logs_of(service))))
    assert printed == MESSAGES[service]


@pytest.mark.parametrize("service", MESSAGES)
def test_each_message_is_a_pattern(needle: Server, service: str) -> None:
    patterns = needle.get("patterns", q=logs_of(service))["patterns"]
    counts = {pattern["pattern"]: pattern["count"] for pattern in patterns}
    assert counts == MESSAGES[service]


@pytest.mark.parametrize("service", MESSAGES)
def test_logs_are_counted_by_message(needle: Server, service: str) -> None:
    counts = dict(needle.rows(f"{logs_of(service)} | count() by message"))
    assert counts == MESSAGES[service]


def test_the_line_stays_as_it_was_written(needle: Server) -> None:
    lines = needle.output("grep", "-o", "line", logs_of("checkout"))
    written = r'^\{"level":"error","trace_id":"\w{32}","status":502,"msg":"not paid"\}$'
    assert len(re.findall(written, lines, re.MULTILINE)) == FAILED


def test_the_request_id_finds_the_whole_journey(needle: Server) -> None:
    for request in REQUESTS:
        assert "5 spans, 4 logs, 3 services" in needle.output("trace", request.id)


def test_trace_prints_the_messages(needle: Server) -> None:
    trace_id = needle.records(f"{logs_of('checkout')} level:error")[0]["trace_id"]
    journey = needle.output("trace", "--logs=all", trace_id)
    assert "ERROR not paid" in journey
    assert "ERROR card declined" in journey


def test_an_error_group_has_the_message(needle: Server) -> None:
    groups = needle.get("errors", q=logs_of("checkout"))["groups"]
    assert [(group["message"], group["count"]) for group in groups] == [("502: not paid", FAILED)]


@pytest.mark.parametrize("service", LOGS_PER_REQUEST)
def test_the_status_finds_failed_requests(needle: Server, service: str) -> None:
    assert needle.count(f"{logs_of(service)} status>=500") == FAILED


@pytest.mark.parametrize("service", PATHS)
def test_a_path_finds_requests_with_a_query_string(needle: Server, service: str) -> None:
    count = needle.count(f"{logs_of(service)} path:{PATHS[service]}")
    assert count == len(REQUESTS) * LOGS_PER_REQUEST[service]


def test_a_path_with_a_query_string_finds_only_its_requests(needle: Server) -> None:
    assert needle.count(f'{logs_of("gateway")} path:"/checkout?fail=1"') == FAILED


@pytest.mark.parametrize("service", PATHS)
def test_a_path_is_one_group(needle: Server, service: str) -> None:
    rows = needle.rows(f"{logs_of(service)} | count() by path")
    assert rows == [[PATHS[service], len(REQUESTS) * LOGS_PER_REQUEST[service]]]
