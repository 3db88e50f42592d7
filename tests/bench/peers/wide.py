"""Generates JSON lines of about 900 bytes with 30 to 40 fields, from 5,000 sources."""

import json
import random
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

SOURCES = 5_000
BEGIN = datetime(2026, 3, 1, tzinfo=UTC)
# The time between two lines.
INTERVAL = timedelta(milliseconds=2)
SERVICES = ["checkout", *(f"service-{number}" for number in range(29))]
THINGS = ["order", "cart", "user", "invoice", "product", "review", "coupon", "shipment"]
MESSAGES = [
    "request completed for {thing} {number}",
    "cache miss for {thing} {number}, loading it from the database",
    "published {thing} event to partition {small}",
    "validated {thing} with {small} rules",
    "timeout while waiting for {thing} {number}, retrying",
]
AGENTS = [f"okhttp/4.{minor}.0" for minor in range(12)] + ["Go-http-client/2.0", "curl/8.5.0"]


def source(number: int, chance: random.Random) -> dict[str, object]:
    """The fields that are the same in all lines of a process."""
    service, node = SERVICES[number % len(SERVICES)], chance.randrange(400)
    return {
        "service": service,
        "version": f"2.{number % len(SERVICES)}.{chance.randrange(2)}",
        "environment": "production",
        "region": f"region-{node % 4}",
        "zone": f"region-{node % 4}{'abc'[node % 3]}",
        "cluster": f"main-{node % 8}",
        "namespace": f"team-{number % 10}",
        "node": f"node-{node:04}.internal",
        "pod": f"{service}-{chance.getrandbits(40):010x}",
        "pod_ip": f"10.{node // 256}.{node % 256}.{chance.randrange(256)}",
        "container_id": f"{chance.getrandbits(48):012x}",
        "image": f"shop/{service}:stable",
        "pid": chance.randrange(1, 32_768),
    }


def request(chance: random.Random, thing: str) -> dict[str, object]:
    """The fields that are the same in all lines of a request."""
    user = chance.randrange(200_000)
    fields: dict[str, object] = {
        "trace_id": f"{chance.getrandbits(128):032x}",
        "request_id": f"req-{chance.getrandbits(64):016x}",
        "user_id": f"user-{user}",
        "client_ip": f"198.18.{user // 256 % 256}.{user % 256}",
        "user_agent": AGENTS[user % len(AGENTS)],
        "method": chance.choice(["GET", "GET", "GET", "POST", "PUT"]),
        "route": f"/api/v2/{thing}s/{{id}}",
        "path": f"/api/v2/{thing}s/{chance.randrange(100_000)}",
    }
    for flag in range(chance.randrange(11)):
        fields[f"feature_flag_{flag}"] = ["control", "treatment"][user >> flag & 1]
    return fields


def lines(count: int, seed: int) -> Iterator[str]:
    """A request has one to seven lines, each from another source."""
    chance = random.Random(seed)
    sources = [source(number, chance) for number in range(SOURCES)]
    left, thing, of_request = 0, "", {}
    for number in range(count):
        if left == 0:
            left, thing = chance.randint(1, 7), chance.choice(THINGS)
            of_request = request(chance, thing)
        left -= 1
        failed = chance.random() < 0.02
        message = chance.choice(MESSAGES).format(
            thing=thing, number=chance.randrange(100_000), small=chance.randrange(32)
        )
        time = BEGIN + number * INTERVAL + timedelta(microseconds=chance.randrange(2_000))
        line = {
            "timestamp": time.isoformat(timespec="microseconds"),
            "level": "error" if failed else "info",
            "message": message + (" deadlock" if number % 50_000 == 7 else ""),
            **chance.choice(sources),
            **of_request,
            "span_id": f"{chance.getrandbits(64):016x}",
            "logger": f"shop.{thing}.handler",
            "thread": f"worker-{chance.randrange(16)}",
            "http_code": 500 if failed else 200,
            "elapsed_ms": round(chance.expovariate(1 / 40), 1),
            "bytes_sent": int(chance.expovariate(1 / 4_000)),
        }
        yield json.dumps(line, separators=(",", ":")) + "\n"
