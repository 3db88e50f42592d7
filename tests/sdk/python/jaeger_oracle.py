"""Send the same spans to needle and to Jaeger, and compare the answers of their query APIs.

Usage: jaeger_oracle.py JAEGER URL COUNT SEED. Prints each difference, and at last their number.
This release of Jaeger has no OTLP, so both get the spans in Zipkin's JSON.
"""

import contextlib
import json
import random
import socket
import subprocess
import sys
import time
import urllib.parse
import urllib.request
from typing import Any

SERVICES = ["web", "pay", "stock", "a b"]
NAMES = ["get /cart", "charge", "select", "é*"]
TAGS = {
    "user": ["ann", "Ann", "x y", "a*"],
    "n": ["5", "5.0", "007"],
    "http.method": ["GET", "PUT"],
}
TRACES = 40
LISTENERS = [
    "collector.zipkin.host-port",
    "query.http-server.host-port",
    "query.grpc-server.host-port",
    "collector.grpc-server.host-port",
    "collector.http-server.host-port",
    "admin.http.host-port",
    "http-server.host-port",
    "processor.jaeger-binary.server-host-port",
    "processor.jaeger-compact.server-host-port",
    "processor.zipkin-compact.server-host-port",
]
START_US = (time.time_ns() // 10**9 - 600) * 10**6


def trace(number: int, rng: random.Random) -> list[dict[str, Any]]:
    """Return the spans of a random trace."""
    spans: list[dict[str, Any]] = []
    trace_id = f"{rng.getrandbits(128) | 1 << 127:032x}"[: rng.choice([16, 32])]
    for place in range(rng.randint(1, 6)):
        start = START_US + number * 10**6 + place * 100
        span = {
            "traceId": trace_id,
            "id": f"{rng.getrandbits(64) | 1 << 63:016x}",
            "name": rng.choice(NAMES),
            "kind": rng.choice(["SERVER", "CLIENT"]),
            "timestamp": start,
            "duration": rng.choice([1, 5, 20]) * 1000,
            "localEndpoint": {"serviceName": rng.choice(SERVICES)},
            "tags": {key: rng.choice(values) for key, values in TAGS.items() if rng.random() < 0.6},
            "annotations": [{"timestamp": start + 1, "value": "retry"}][: rng.randrange(2)],
        }
        failure = {"tags": {"error": "true"}} if rng.random() < 0.2 else {}
        parent = {"parentId": rng.choice(spans)["id"]} if spans else {}
        spans.append({**span, **failure, **parent})
    return spans


def search(rng: random.Random) -> str:
    """Return the path of a random search."""
    tags = {**TAGS, "error": ["true"], "span.kind": ["server"], "event": ["retry"]}
    chosen = {key: rng.choice(tags[key]) for key in rng.sample(list(tags), rng.randint(1, 2))}
    optional = {
        "operation": rng.choice(NAMES),
        "tags": json.dumps(chosen),
        "minDuration": rng.choice(["1ms", "5ms"]),
        "maxDuration": rng.choice(["5ms", "0.02s"]),
        "start": START_US + rng.randrange(TRACES // 2) * 10**6,
        "end": START_US + rng.randrange(TRACES // 2, TRACES) * 10**6,
        "limit": rng.randint(1, 5),
    }
    some = {name: value for name, value in optional.items() if rng.random() < 0.4}
    return "traces?" + urllib.parse.urlencode({"service": rng.choice(SERVICES), **some})


def comparable(item: object) -> object:
    """Return a trace without the order of its spans, and without what a server adds to them."""
    if not isinstance(item, dict) or "spans" not in item:
        return item
    spans = []
    for span in sorted(item["spans"], key=lambda span: span["spanID"]):
        tags = [it for it in span["tags"] if not it["key"].startswith(("internal.", "otel."))]
        service = item["processes"][span["processID"]]["serviceName"]
        tags.sort(key=lambda it: it["key"])
        spans.append({**span, "processID": service, "tags": tags, "warnings": None})
    return {**item, "spans": spans, "processes": None}


def answer(url: str, path: str) -> list[str]:
    """Return the items of an answer as texts."""
    with urllib.request.urlopen(f"{url}/api/{path}") as response:
        data = json.load(response)["data"] or []
    return sorted(json.dumps(comparable(item), sort_keys=True) for item in data)


def send(url: str, spans: list[dict[str, Any]]) -> None:
    """Send spans in Zipkin's JSON."""
    body, headers = json.dumps(spans).encode(), {"content-type": "application/json"}
    urllib.request.urlopen(urllib.request.Request(f"{url}/api/v2/spans", body, headers)).close()


def free_addresses(count: int) -> list[str]:
    """Return loopback addresses on which nothing listens."""
    with contextlib.ExitStack() as stack:
        servers = [
            stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)
        ]
        return [f"127.0.0.1:{server.getsockname()[1]}" for server in servers]


def fill(collector: str, query: str, spans: list[dict[str, Any]]) -> None:
    """Send the spans when Jaeger is ready, and wait until it has stored them."""
    deadline, is_sent = time.monotonic() + 120, False
    ids = "&".join({f"traceID={span['traceId']}" for span in spans})
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if not is_sent:
                send(collector, spans)
                is_sent = True
            if sum(len(json.loads(it)["spans"]) for it in answer(query, f"traces?{ids}")) == len(
                spans
            ):
                return
        time.sleep(0.05)
    sys.exit("Jaeger has not stored the spans")


def main() -> None:
    """Run Jaeger, and compare its answers."""
    program, url, count, seed = sys.argv[1:]
    rng, addresses = random.Random(int(seed)), free_addresses(len(LISTENERS))
    traces = [trace(number, rng) for number in range(TRACES)]
    paths = ["services", f"dependencies?endTs={START_US // 1000 + 600_000}&lookback=3600000"]
    paths += [f"services/{urllib.parse.quote(name)}/operations" for name in SERVICES]
    paths += ["operations?service=web", "operations?service=pay&spanKind=server"]
    paths += [f"traces/{spans[0]['traceId']}" for spans in traces]
    paths += [search(rng) for _ in range(int(count) - len(paths))]
    flags = [f"--{name}={address}" for name, address in zip(LISTENERS, addresses, strict=True)]
    collector, query = (f"http://{address}" for address in addresses[:2])
    jaeger = subprocess.Popen(
        [program, *flags, "--log-level=fatal"], env={"JAEGER_DISABLED": "true"}
    )
    try:
        spans = [span for spans in traces for span in spans]
        send(url, spans)
        fill(collector, query, spans)
        different = 0
        for path in paths:
            theirs, ours = set(answer(query, path)), set(answer(f"{url}/jaeger", path))
            if theirs != ours:
                different += 1
                print(f"{path}\n  Jaeger: {sorted(theirs - ours)[:1]}")
                print(f"  needle: {sorted(ours - theirs)[:1]}")
        print(f"{different} of {count} differ")
    finally:
        jaeger.kill()


main()
