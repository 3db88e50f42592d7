"""Measures a server in use: lines keep arriving, and a board asks about the latest ones again.

Nobody forces a merge. Each engine gets the same lines, 30 seconds of them at a time.
"""

import itertools
import statistics
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import timedelta
from pathlib import Path

import wide
from engines import ClickHouse, DuckDb, Needle, Rows
from table import cpu_of, print_row, values

STEP = timedelta(seconds=30)
LINES_OF_STEP = STEP // wide.INTERVAL
REFRESHES = 3
# An engine that uses less CPU time than this in a second has ended its merges.
IDLE_SECONDS = 0.03

MINUTE = "toStartOfMinute(timestamp)"
# The query of needle, and the value, the condition and the rest of that of ClickHouse.
PANELS = {
    "errors by service and minute": (
        "level:error | count() by service every 1m",
        ("count()", "level = 'error'", f"group by service, {MINUTE}"),
    ),
    "a word by minute": (
        "miss | count() every 1m",
        ("count()", "hasTokenCaseInsensitive(message, 'miss')", f"group by {MINUTE}"),
    ),
    "top users of failures": (
        "http_code>=500 | top 10 user_id",
        ("count()", "http_code >= 500", "group by user_id order by 1 desc limit 10"),
    ),
    "sum by node": ("* | sum(bytes_sent) by node", ("sum(bytes_sent)", "true", "group by node")),
    "users of a service by minute": (
        "service:checkout | distinct(user_id) every 1m",
        ("uniqExact(user_id)", "service = 'checkout'", f"group by {MINUTE}"),
    ),
    "slowest by route and minute": (
        "* | max(elapsed_ms) by route every 1m",
        ("max(elapsed_ms)", "true", f"group by route, {MINUTE}"),
    ),
}


@dataclass
class Panel:
    """What one engine has answered for a panel each time, and its CPU time in milliseconds."""

    answers: list[list[str]] = field(default_factory=list)
    costs: list[float] = field(default_factory=list)


def write_steps(lines: Path) -> Iterator[Path]:
    """Divides the lines into one file for each whole step."""
    with lines.open("rb") as file:
        for number in itertools.count():
            some = list(itertools.islice(file, LINES_OF_STEP))
            if len(some) < LINES_OF_STEP:
                return
            step = lines.with_name(f"step-{number}.json")
            step.write_bytes(b"".join(some))
            yield step


def receive(engine: Needle | ClickHouse, number: int, step: Path) -> None:
    if isinstance(engine, ClickHouse):
        engine.insert(step)
        return
    engine.send_lines(step)
    # The time runs faster than the clock, so this starts the flush of each minute.
    if number % 2 == 1:
        engine.request("/api/v1/admin/flush", b"")


def wait_until_idle(engine: Needle | ClickHouse) -> None:
    while cpu_of(engine, lambda: time.sleep(1)) > IDLE_SECONDS:
        pass


def ask(engine: Needle | ClickHouse, name: str, first_step: int, end_step: int) -> Rows:
    """The rows of a panel for the time between two steps, with the value in the last column."""
    start = wide.BEGIN + first_step * STEP
    end = wide.BEGIN + end_step * STEP
    query, (value, condition, rest) = PANELS[name]
    if isinstance(engine, Needle):
        return engine.ask(query, start=start.isoformat(), end=end.isoformat())
    times = f"timestamp >= {start.timestamp():.0f} and timestamp < {end.timestamp():.0f}"
    return engine.ask(f"select {value} from logs where {times} and {condition} {rest}")


def use(engine: Needle | ClickHouse, steps: list[Path]) -> tuple[float, dict[str, Panel]]:
    """Returns the CPU time for a line before the first board, and the panels."""
    loaded = len(steps) - REFRESHES
    before = engine.cpu()
    for number, step in enumerate(steps[:loaded]):
        receive(engine, number, step)
    wait_until_idle(engine)
    ingest = (engine.cpu() - before) / (loaded * LINES_OF_STEP)

    panels = {name: Panel() for name in PANELS}
    for refresh in range(REFRESHES + 1):
        end = loaded + refresh
        if refresh > 0:
            receive(engine, end - 1, steps[end - 1])
            wait_until_idle(engine)
        for name, panel in panels.items():
            before = engine.cpu()
            rows = ask(engine, name, refresh + 1, end)
            panel.costs.append((engine.cpu() - before) * 1e3)
            panel.answers.append(values(rows, -1))
    return ingest, panels


def compare(needle: Needle, lines: Path) -> bool:
    """Prints the table for a file of wide lines. Returns whether all answers agree."""
    steps = list(write_steps(lines))
    if len(steps) < REFRESHES + 2:
        raise ValueError(f"a board needs at least {(REFRESHES + 2) * LINES_OF_STEP} lines")
    duck = DuckDb(lines.parent)
    duck.load(lines)
    click = ClickHouse(lines.parent)
    click.create(duck)
    click.session.query("set use_query_condition_cache = 1")

    own_ingest, own = use(needle, steps)
    other_ingest, other = use(click, steps)
    click.session.close()

    print(f"\nA board over {(len(steps) - REFRESHES - 1) * LINES_OF_STEP} wide JSON lines.\n")
    print("| | needle | ClickHouse | to ClickHouse |\n" + "|---" * 4 + "|")
    print_row("ingest, µs a record", [own_ingest * 1e6, other_ingest * 1e6])
    agree = True
    for name in PANELS:
        both = [own[name], other[name]]
        is_same = all(own[name].answers) and own[name].answers == other[name].answers
        agree &= is_same
        mark = "" if is_same else " **answers differ**"
        print_row(f"{name}, first call, ms{mark}", [panel.costs[0] for panel in both])
        print_row("the same, refresh", [statistics.median(panel.costs[1:]) for panel in both])
    return agree
