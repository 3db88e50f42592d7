"""The events that every logger is told to write, and what needle must make of them."""

import random
import uuid
from dataclasses import dataclass
from pathlib import Path

ROUNDS = 8
LEVELS = ["debug", "info", "warn", "error"]

# Each message has a part that looks like a time, a level, a service or the start of a record.
# MARK becomes a word that only this event has, and REQUEST its request id.
MESSAGES = {
    "plain": "order shipped MARK",
    "one word": "MARK",
    "request id": "card declined MARK request_id=REQUEST",
    "empty request id": "lookup of request_id= failed MARK",
    "date first": "2019-03-04 05:06:07 was the last login MARK",
    "date inside": "certificate expires on 2031-07-08T09:10:11Z MARK",
    "month first": "May 12 10:11:12 backup cron: skipped MARK",
    "ten digits first": "1500023417 bytes written MARK",
    "ten digits inside": "order 1500023417 shipped MARK",
    "MAC address": "device 00:11:22:33:44:55 joined MARK",
    "zone first": "CST office opened MARK",
    "level first": "ERROR rate is 0 MARK",
    "level in brackets": "[FATAL] is what the peer said MARK",
    "level with colon": "WARNING: disk almost full MARK",
    "word with colon": "Connection failed: timeout MARK",
    "name of a pod": "invoice-2026-000123 not paid MARK",
    "bar": "orders-1  | restarted MARK",
    "indented": "    step 2 of 3 MARK",
    "JSON behind text": 'got {"service":"billing","level":"fatal","msg":"MARK","ts":1500023417}',
    "JSON alone": '{"service":"billing","level":"fatal","time":"2019-03-04T05:06:07Z","n":"MARK"}',
    "pairs behind text": "changed MARK service=billing level=fatal time=2019-03-04T05:06:07Z",
    "pairs alone": "service=billing level=fatal ts=1500023417 n=MARK",
    "other scripts": "Größe überschritten 订单已取消 MARK",
    "two lines": "import finished MARK\nall rows were valid",
    "empty line": "mail sent MARK\n\nDear customer,\nyour order has shipped.",
    "table": "report MARK\nname     | state | since\n---------+-------+-----------\n"
    "orders-1 | ERROR | 2019-03-04\nbilling  | ok    | 1500023417",
    "rows with dates": "overdue MARK\n2019-03-04 invoice 17\n2019-03-05 invoice 18",
    "SQL": "slow query MARK\nSELECT *\n  FROM orders\n WHERE created > '2019-03-04 05:06:07'",
    "indented JSON": 'answer MARK\n{\n  "service": "billing",\n  "level": "fatal"\n}',
}
# Their JSON or pairs may become attributes. The whole message is then in `log.record.original`.
WITH_FIELDS = {kind for kind, text in MESSAGES.items() if "=" in text or "{" in text}
FAILURE = "payment of order 1500023417 was refused"
CAUSE = "gateway unreachable since 2019-03-04 05:06:07"


@dataclass(frozen=True)
class Event:
    """One call of a logger. With `failure`, it passes an exception that has a cause."""

    kind: str
    mark: str
    level: str
    message: str
    request_id: str
    failure: str = ""
    cause: str = ""


@dataclass(frozen=True)
class Expected:
    """One record. It is the only one that contains `mark`."""

    kind: str
    mark: str
    # Empty where the logger writes no level.
    level: str
    request_ids: list[str]
    # Each line of it is in the body.
    message: str
    # Each is in the body or in an attribute.
    details: list[str]


@dataclass(frozen=True)
class Log:
    """A file that a logger wrote between two times, in seconds since 1970."""

    path: Path
    records: list[Expected]
    start: float
    end: float
    has_times: bool = True


def all_events() -> list[Event]:
    """Return every message at every level, and exceptions, in a mixed order."""
    generator = random.Random(1)
    events: list[Event] = []
    for turn in range(ROUNDS):
        for kind, text in {**MESSAGES, "exception": "checkout failed MARK"}.items():
            mark = f"event{len(events):03}x"
            request_id = str(uuid.UUID(int=generator.getrandbits(128), version=4))
            message = text.replace("MARK", mark).replace("REQUEST", request_id)
            if kind == "exception":
                events.append(Event(kind, mark, "error", message, request_id, FAILURE, CAUSE))
            else:
                events.append(Event(kind, mark, LEVELS[turn % len(LEVELS)], message, request_id))
    generator.shuffle(events)
    return events


def expect(event: Event, layout_has_request_id: bool) -> Expected:
    """Return the record of an event."""
    has_id = layout_has_request_id or event.request_id in event.message
    request_ids = [event.request_id] if has_id else []
    details = [event.failure, event.cause] if event.failure else []
    body = event.message
    if event.kind in WITH_FIELDS:
        body, details = "", [line.strip() for line in event.message.splitlines()]
    return Expected(event.kind, event.mark, event.level, request_ids, body, details)
