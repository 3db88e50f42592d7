"""Generates the bodies that are too long or too binary for `cases.txt`.

Recordings depend on them: add a body, and change none.
"""

from __future__ import annotations

import gzip
import json
import struct
from typing import Any

from wire import field, fixed64, integer, varint

# 2026-03-01T10:00:00Z.
START_NS = 1_772_359_200 * 10**9
# The records of the protocols begin two hours later.
LATER_NS = START_NS + 7200 * 10**9
MS = 10**6
# A compound shard needs eight flushes.
PARTS = 8
ORDERS_PER_PART = 20
# From this order on, `payment` has a new version, with which every second order fails.
RELEASE = 120


def bodies() -> dict[str, bytes]:
    files = {
        "grpc-logs.pb": otlp_log("grpc", 1),
        "grpc-spans.pb": otlp_span("grpc", 2),
        "http-logs.pb": otlp_log("protobuf", 3),
        "http-spans.pb": otlp_span("protobuf", 4),
        "gzip-logs.pb": gzip.compress(otlp_log("gzip", 5), mtime=0),
        "loki.pb": loki_push(6),
        "forward.msgpack": forward_message(7),
    }
    for part in range(PARTS):
        orders = range(part * ORDERS_PER_PART, (part + 1) * ORDERS_PER_PART)
        spans = {"resourceSpans": [span for order in orders for span in spans_of(order)]}
        files[f"spans-{part}.json"] = json.dumps(spans).encode()
        files[f"logs-{part}.json"] = json.dumps([it for n in orders for it in logs_of(n)]).encode()
    return files


def has_failed(order: int) -> bool:
    return order >= RELEASE and order % 2 == 1


def trace_id(order: int) -> str:
    return f"{0xA0000000 + order:x}77b34da6a3ce929d0e0e{order:04x}"


def span_id(order: int, number: int) -> str:
    return f"b{number}f067aa0ba9{order:04x}"


def spans_of(order: int) -> list[Any]:
    """Returns a request to `gateway`, which calls `payment` and `stock` at the same time."""
    failed = has_failed(order)
    http = {
        "http.request.method": "POST",
        "http.route": "/orders",
        "http.response.status_code": 502 if failed else 200,
        "request_id": f"order-{order:04}",
        "user.tier": ["free", "gold", "free"][order % 3],
    }
    error = {"exception.type": "CardError", "exception.message": "card declined"}
    event = {"name": "exception", "attributes": attributes(error)}
    status = {"status": {"code": 2, "message": "declined"}} if failed else {}
    events = [event | {"timeUnixNano": START_NS + (order * 10_000 + 50) * MS}] if failed else []
    calls: list[tuple[str, str, int, int, dict[str, Any]]] = [
        ("gateway", "POST /orders", 2, 0, {"attributes": attributes(http), **status}),
        ("gateway", "charge", 3, 1, status),
        ("payment", "POST /charge", 2, 2, {"events": events, **status}),
        ("stock", "reserve", 2, 1, {}),
    ]
    spans = []
    for number, (service, name, kind, parent, details) in enumerate(calls, 1):
        start = START_NS + (order * 10_000 + number * 5) * MS
        span = {
            "traceId": trace_id(order),
            "spanId": span_id(order, number),
            "parentSpanId": span_id(order, parent) if parent else "",
            "name": name,
            "kind": kind,
            "startTimeUnixNano": start,
            "endTimeUnixNano": start + (200 + order % 17 * 3 - number * 30) * MS,
        }
        resource = {
            "service.name": service,
            "service.version": "2.0" if service == "payment" and order >= RELEASE else "1.0",
            "deployment.environment.name": "production",
            "host.name": f"{service}-{order % 2}",
        }
        scopes = [{"scope": {"name": "shop"}, "spans": [span | details]}]
        spans.append({"resource": {"attributes": attributes(resource)}, "scopeSpans": scopes})
    return spans


def logs_of(order: int) -> list[Any]:
    """Returns a log of `payment`, and one of `mailer`, which has only the request id."""
    time = START_NS + order * 10_000 * MS
    failed = has_failed(order)
    payment = {
        "time": time + 40 * MS + 123,
        "service": "payment",
        "level": "error" if failed else "info",
        "msg": f"card declined for user {order % 7}" if failed else f"charge took {order + 9} ms",
        "trace_id": trace_id(order),
        "span_id": span_id(order, 3),
        "amount": order % 11 + 0.5,
        "user": {"id": order % 7},
    }
    mailer = {
        "time": time + 160 * MS,
        "service": "mailer",
        "level": "warn" if order % 40 == 7 else "debug",
        "msg": "mail bounced" if order % 40 == 7 else "mail queued",
        "request_id": f"order-{order:04}",
    }
    return [payment, mailer]


def attributes(values: dict[str, Any]) -> list[Any]:
    kinds = {str: "stringValue", int: "intValue"}
    return [{"key": key, "value": {kinds[type(it)]: it}} for key, it in values.items()]


def otlp_request(service: str, record: bytes) -> bytes:
    name = field(1, field(1, b"service.name"), field(2, field(1, service.encode())))
    return field(1, field(1, name), field(2, field(2, record)))


def otlp_log(service: str, second: int) -> bytes:
    time = fixed64(1, LATER_NS + second * 10**9)
    attribute = field(6, field(1, b"attempt"), field(2, integer(3, second)))
    return otlp_request(service, time + integer(2, 13) + field(5, field(1, b"sent")) + attribute)


def otlp_span(service: str, second: int) -> bytes:
    start = LATER_NS + second * 10**9
    ids = field(1, bytes(range(second, second + 16))) + field(2, bytes(range(second, second + 8)))
    times = fixed64(7, start) + fixed64(8, start + 7 * MS)
    return otlp_request(service, ids + field(5, b"sent") + integer(6, 2) + times)


def loki_push(second: int) -> bytes:
    entry = field(2, field(1, integer(1, LATER_NS // 10**9 + second)), field(2, b"WARN sent"))
    push = field(1, field(1, b'{service_name="alloy", job="files"}'), entry)
    # A block of snappy that is one literal.
    return varint(len(push)) + bytes([60 << 2, len(push) - 1]) + push


def forward_message(second: int) -> bytes:
    time = struct.pack(">BI", 0xCE, LATER_NS // 10**9 + second)
    return b"\x94\xa6fluent" + time + b"\x81\xa3log\xa9WARN sent\x81\xa5chunk\xa2c1"
