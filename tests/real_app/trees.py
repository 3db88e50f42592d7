"""Finds the tree of a request in its spans, and in a journey.

A tree is the set of calls between different services. The call from outside has no caller.
"""

from collections import defaultdict
from typing import NamedTuple

from server import Json

OUTSIDE = ""
# The proxy has no spans. It calls the service of the root span.
PROXY = "nginx"
# The ends of a baseline may have cut the first and the last requests.
EDGE_REQUESTS = 20
REQUESTS_MAX = 150


class Call(NamedTuple):
    """One service calls another."""

    caller: str
    callee: str


Tree = frozenset[Call]


def right_trees(logs: list[Json], exports: list[Json]) -> dict[str, Tree]:
    """Map the ids of requests, evenly spread over the logs, to the trees of their spans."""
    trace_ids = {
        line["request_id"]: line["trace_id"]
        for line in logs
        if "request_id" in line and "trace_id" in line
    }
    trees = _trees_of_traces(exports)
    requests = [line["request_id"] for line in logs if line["service"] == PROXY]
    whole = [request for request in requests[EDGE_REQUESTS:-EDGE_REQUESTS] if request in trace_ids]
    step = max(1, len(whole) // REQUESTS_MAX)
    return {request: trees[trace_ids[request]] for request in whole[::step][:REQUESTS_MAX]}


def tree_of_journey(journey: Json) -> Tree:
    """Return the tree that the server shows."""
    services = {node["node_id"]: node["service"] for node in journey["nodes"]}
    calls = (
        Call(services.get(node["parent_node_id"], OUTSIDE), node["service"])
        for node in journey["nodes"]
    )
    return frozenset(call for call in calls if call.caller != call.callee)


def describe(tree: Tree) -> str:
    """Write a tree in one line."""
    return ", ".join(f"{call.caller or 'outside'} > {call.callee}" for call in sorted(tree))


def _trees_of_traces(exports: list[Json]) -> dict[str, Tree]:
    spans = [
        {**span, "service": _service(resource)}
        for export in exports
        for resource in export["resourceSpans"]
        for scope in resource["scopeSpans"]
        for span in scope["spans"]
    ]
    services = {span["spanId"]: span["service"] for span in spans}
    calls: dict[str, set[Call]] = defaultdict(lambda: {Call(OUTSIDE, PROXY)})
    for span in spans:
        parent = span.get("parentSpanId")
        caller = services.get(parent) if parent else PROXY
        if caller and caller != span["service"]:
            calls[span["traceId"]].add(Call(caller, span["service"]))
    return {trace_id: frozenset(tree) for trace_id, tree in calls.items()}


def _service(resource: Json) -> str:
    values = {entry["key"]: entry["value"] for entry in resource["resource"]["attributes"]}
    return str(values["service.name"]["stringValue"])
