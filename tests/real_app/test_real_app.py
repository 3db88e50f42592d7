"""Compares the answers of the server with the ledger of the application's run."""

from collections import Counter

from ledger import Entry
from scenario import RELEASES
from server import Server
from traffic import LATEST, ORDER, QUOTE

BUGGY_VERSION = RELEASES[-1].version


def test_only_the_second_release_fails(ledger: list[Entry]) -> None:
    errors = {(entry.version, entry.route) for entry in ledger if entry.status >= 500}
    assert errors == {(BUGGY_VERSION, QUOTE.pattern)}
    limited = {entry.version for entry in ledger if _is_rate_limited(entry)}
    assert limited == {BUGGY_VERSION}


def test_each_request_is_one_journey(api: Server, ledger: list[Entry]) -> None:
    for entry in ledger:
        journey = api.get(f"journey/{entry.request_id}")
        assert journey["request_ids"] == [entry.request_id], entry
        assert len(journey["trace_ids"]) == 1, entry
        assert journey["completeness"]["missing_parents"] == 0, entry

        logs = [log for node in journey["nodes"] for log in node["logs"]]
        (line,) = (log for log in logs if log["service"] == "nginx")
        assert line["attributes"]["url.path"] == entry.path, entry
        assert line["attributes"]["http.response.status_code"] == entry.status, entry
        names = [node["span"]["name"] for node in journey["nodes"] if node["span"]]
        assert f"{entry.method} {entry.route}" in names, entry


def test_nginx_stands_above_the_shop(api: Server, ledger: list[Entry]) -> None:
    for entry in ledger:
        nodes = api.get(f"journey/{entry.request_id}")["nodes"]
        top = [(node["depth"], node["service"]) for node in nodes if node["depth"] <= 1]
        assert top == [(0, "nginx"), (1, "shop")], entry


def test_a_journey_has_the_services_of_its_route(api: Server, ledger: list[Entry]) -> None:
    for entry in ledger:
        journey = api.get(f"journey/{entry.request_id}")
        services = {service["name"] for service in journey["services"]}
        assert ("worker" in services) == (entry.completion is not None), entry
        if entry.route in (QUOTE.pattern, ORDER.pattern):
            assert "prices" in services, entry


def test_requests_are_counted_by_route_and_status(api: Server, ledger: list[Entry]) -> None:
    rows = api.rows("service:shop has:http.route | count() by http.route, http.status_code")
    counts = {(route, int(status)): count for route, status, count in rows}
    assert counts == Counter((entry.route, entry.status) for entry in ledger)


def test_nginx_has_one_line_for_each_request(api: Server, ledger: list[Entry]) -> None:
    assert api.count("service:nginx") == len(ledger)


def test_tokens_add_up(api: Server, ledger: list[Entry]) -> None:
    completions = [entry.completion for entry in ledger if entry.completion]
    input_tokens = sum(completion.input_tokens for completion in completions)
    output_tokens = sum(completion.output_tokens for completion in completions)
    query = "service:worker | sum(gen_ai.usage.input_tokens), sum(gen_ai.usage.output_tokens)"
    assert api.rows(query) == [[input_tokens, output_tokens]]


def test_each_key_error_is_a_failed_span(api: Server, ledger: list[Entry]) -> None:
    failures = sum(entry.status == 500 for entry in ledger)
    assert api.count("service:shop kind:span exception.type:KeyError") == failures


def test_each_rate_limit_fails_a_task(api: Server, ledger: list[Entry]) -> None:
    failures = sum(map(_is_rate_limited, ledger))
    assert api.count("service:worker celery.action:run has:error") == failures


def test_the_second_release_repeats_a_statement(api: Server, ledger: list[Entry]) -> None:
    for entry in (entry for entry in ledger if entry.route == LATEST.pattern):
        nodes = api.get(f"journey/{entry.request_id}")["nodes"]
        statements = Counter(
            n["span"]["attributes"].get("db.statement") for n in nodes if n["span"]
        )
        assert max(statements.values()) == (40 if entry.version == BUGGY_VERSION else 1), entry


def test_the_worker_calls_redis_outside_of_requests(api: Server) -> None:
    heartbeats = api.get("search", q="service:worker kind:span name:PUBLISH")["records"]
    assert heartbeats
    assert not any(span.get("parent_span_id") for span in heartbeats)


def test_calls_name_the_repeated_statement(api: Server) -> None:
    calls = api.get("services/calls", q="service:shop")["calls"]
    repeated = [(call["label"], call["target_kind"]) for call in calls if call["repeated"]]
    assert repeated == [("SELECT shop_category", "database")]


def test_each_kind_of_target_is_told_apart(api: Server) -> None:
    kinds = Counter(target["kind"] for target in api.get("services/calls")["targets"])
    assert kinds == {"database": 1, "cache": 1, "queue": 1, "model": 1, "endpoint": 2}


def test_each_service_sends_logs(api: Server) -> None:
    rows = api.rows("kind:log | count() by service")
    assert {service for service, _ in rows} == {"nginx", "prices", "shop", "worker"}


def _is_rate_limited(entry: Entry) -> bool:
    return entry.completion is not None and entry.completion.status == 429
