"""Gives needle, DuckDB and ClickHouse the same records and questions, and prints the ratios.

Usage: main.py PROGRAM FOLDER_OF_OTLP_REQUESTS WIDE_LINES SEED. Exits with 1 if answers differ.
"""

import statistics
import sys
import tempfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import board
import duckdb
import wide
from engines import ClickHouse, DuckDb, Engine, Needle, Rows
from server import serving
from table import cpu_of, print_row, values

EMPTY_CALLS = 7


@dataclass
class Names:
    """What the questions are about in one kind of records."""

    route: str
    code: str
    user: str
    number: str
    rare_word: str


def questions(names: Names, duck: DuckDb) -> dict[str, list[str]]:
    """Each question for needle, DuckDB and ClickHouse. The first column of SQL is compared."""
    has_ids = f'trace_id is not null and "{names.user}" is not null'
    ids = f'select trace_id, "{names.user}" from logs where {has_ids} limit 1 offset 1000'
    [[trace, user]] = duck.ask(ids)
    count = "select count(*) from logs {}"
    newest = "select message, * from logs where {} order by timestamp desc limit 100"
    errors, minute = "where level in ('error', 'fatal')", "date_trunc('minute', timestamp)"
    route, code, number = names.route, names.code, names.number

    def both(own: str, sql: str) -> list[str]:
        return [own, sql, sql]

    def word(own: str, sql: str, text: str) -> list[str]:
        by_pattern = f"regexp_matches(message, '(?i)(^|[^a-z0-9]){text}($|[^a-z0-9])')"
        tests = [f"contains(lower(message), '{text}') and {by_pattern}"]
        tests += [f"hasTokenCaseInsensitive(message, '{text}')"]
        return [own, *map(sql.format, tests)]

    return {
        "one trace id": both(f"trace:{trace}", newest.format(f"trace_id = '{trace}'")),
        "one user": both(f"{names.user}:{user}", newest.format(f"\"{names.user}\" = '{user}'")),
        "newest 100 of a service": both("service:checkout", newest.format("service = 'checkout'")),
        "rare word": word(names.rare_word, newest, names.rare_word),
        "count of a common word": word(
            "body:request | count()", count.format("where {}"), "request"
        ),
        "errors by service": both(
            "level>=error | count() by service", count.format(f"{errors} group by service")
        ),
        "count by service and minute": both(
            "* | count() by service every 1m", count.format(f"group by service, {minute}")
        ),
        "top routes of failures": both(
            f"{code}>=500 | top 5 {route}",
            count.format(f'where "{code}" >= 500 group by "{route}" order by 1 desc limit 5'),
        ),
        "sum by service": both(
            f"* | sum({number}) by service", f'select sum("{number}") from logs group by service'
        ),
    }


def first_call(engine: Engine, query: str) -> tuple[Rows, float]:
    """The rows of a query, and its CPU time less that of an empty one, in milliseconds.

    A second call would only measure the caches of needle and ClickHouse.
    """
    empty = statistics.median(cpu_of(engine, lambda: engine.ask("")) for _ in range(EMPTY_CALLS))
    before = engine.cpu()
    rows = engine.ask(query)
    return rows, max(engine.cpu() - before - empty, 1e-6) * 1e3


def compare(title: str, needle: Needle, lines: Path, names: Names) -> bool:
    """Prints the table for records that needle has loaded. Returns whether all answers agree."""
    duck, click = DuckDb(lines.parent), ClickHouse(lines.parent)
    loads = [needle.cpu(), cpu_of(duck, lambda: duck.load(lines))]
    click.create(duck)
    loads.append(cpu_of(click, lambda: click.load(lines)))
    engines: list[Engine] = [needle, duck, click]
    records = int(str(duck.ask("select count(*) from logs")[0][0]))
    print(f"\n{records} {title}, {lines.stat().st_size // records} bytes of JSON each.")
    print(f"needle needed {needle.peak_memory() / 1e6:.0f} MB of memory to load them.\n")
    print("| | needle | DuckDB | ClickHouse | to DuckDB | to ClickHouse |\n" + "|---" * 6 + "|")
    print_row("bytes a record", [engine.size() / records for engine in engines])
    print_row("load, µs a record", [seconds / records * 1e6 for seconds in loads])
    agree = True
    for name, queries in questions(names, duck).items():
        calls = list(map(first_call, engines, queries))
        own, *others = (rows for rows, _ in calls)
        is_same = bool(own) and all(values(rows, 0) == values(own, -1) for rows in others)
        agree &= is_same
        mark = "" if is_same else " **answers differ**"
        print_row(f"{name}, ms{mark}", [milliseconds for _, milliseconds in calls])
    click.session.close()
    return agree


def of_otlp(needle: Needle, lines: Path) -> bool:
    for request in sorted(Path(sys.argv[2]).iterdir()):
        needle.request("/v1/logs", request.read_bytes(), "application/x-protobuf")
    needle.merge()
    # The others do not read OTLP, so they get the columns of the shards as JSON lines.
    duckdb.sql(f"""copy (select timestamp::timestamp as timestamp, service_name as service,
        lower(severity_text) as level, body as message, lower(hex(trace_id)) as trace_id,
        lower(hex(span_id)) as span_id, request_id, resource, scope, observed_after,
        attributes::varchar as attributes, columns('^attributes\\.(.*)') as '\\1'
        from read_parquet('{needle.folder}/default/logs/*/*.parquet', union_by_name = true)
        order by record_id) to '{lines}' (format json)""")
    names = Names("http.route", "http.response.status_code", "user.id", "code.line", "brownout")
    return compare("logs of `make bench`", needle, lines, names)


def write_wide_lines(lines: Path) -> None:
    with lines.open("w") as file:
        file.writelines(wide.lines(int(sys.argv[3]), int(sys.argv[4])))


def of_wide_lines(needle: Needle, lines: Path) -> bool:
    write_wide_lines(lines)
    needle.send_lines(lines)
    needle.merge()
    names = Names("route", "http_code", "user_id", "bytes_sent", "deadlock")
    return compare("wide JSON lines", needle, lines, names)


def of_board(needle: Needle, lines: Path) -> bool:
    write_wide_lines(lines)
    return board.compare(needle, lines)


def run(measure: Callable[[Needle, Path], bool]) -> bool:
    with tempfile.TemporaryDirectory() as folder:
        data = Path(folder, "needle")
        with serving("--data", data, needle=[sys.argv[1]]) as server:
            return measure(Needle(server, data), Path(folder, "lines.json"))


if __name__ == "__main__":
    sys.exit(not all([run(of_otlp), run(of_wide_lines), run(of_board)]))
