"""Has needle write shards, and reads their folders with other programs, as the manual says."""

import json
import random
import sys
import tempfile
from collections.abc import Iterator
from contextlib import AbstractContextManager
from pathlib import Path

import duckdb
import pandas
import polars
import pyarrow
import pyarrow.parquet
import pyspark.sql

from server import Server, serving

ROWS = 3_000
Row = tuple[int, int, int | None]
VIEW = Path(__file__).parents[2] / "docs/lines.sql"


def send(server: Server, part: int) -> Iterator[Row]:
    """Sends logs and spans. `code` is a number in the first part, and text in the others."""
    chance, records = random.Random(part), []
    for number in range(ROWS):
        time = 1_772_323_200 * 10**9 + (0, 3_600, 2 * 86_400)[part] * 10**9 + number * 1_000_003
        wide = chance.randrange(-(2**63), 2**63)
        code = {"stringValue": "none"} if part else {"intValue": 200}
        values = {"wide": {"intValue": str(wide)}, "code": code, "ok": {"boolValue": True}}
        values |= {"OK": {"doubleValue": 0.5}, f"rare{number}": {"stringValue": "ä"}}
        values |= {"late": {"stringValue": "x"}} if part else {}
        values["log.record.original"] = {"stringValue": f"[{wide}] line {number}"}
        record: dict[str, object] = {"traceId": f"{number + 1:032x}", "spanId": f"{time:016x}"}
        record |= dict.fromkeys(["timeUnixNano", "startTimeUnixNano"], str(time))
        later = str(time + chance.randrange(10**12))
        record |= dict.fromkeys(["observedTimeUnixNano", "endTimeUnixNano"], later)
        record["attributes"] = [{"key": key, "value": value} for key, value in values.items()]
        records.append(record | {"name": "step", "body": {"stringValue": f"line {number}"}})
        yield time, wide, None if part else 200
    for path, body in {
        "/v1/logs": {"resourceLogs": [{"scopeLogs": [{"logRecords": records}]}]},
        "/v1/traces": {"resourceSpans": [{"scopeSpans": [{"spans": records}]}]},
        "/api/v1/admin/flush?merge=true": {},
    }.items():
        server.post(path, json.dumps(body))


def tables(folder: str, spark: pyspark.sql.SparkSession) -> Iterator[tuple[str, pandas.DataFrame]]:
    files = f"{folder}/*/*.parquet"
    yield f"DuckDB {duckdb.__version__}", duckdb.sql(f"from '{files}'").df()
    yield f"pyarrow {pyarrow.__version__}", pyarrow.parquet.read_table(folder).to_pandas()
    yield f"pandas {pandas.__version__}", pandas.read_parquet(folder)
    if polars.__version__.startswith("1."):
        # Without it, joining a file of several row groups to another one fails now and then.
        polars.enable_string_cache()
    yield f"Polars {polars.__version__}", polars.read_parquet(files).to_pandas()
    rows = spark.read.parquet(files).collect()
    yield f"Spark {spark.version}", pandas.DataFrame(row.asDict() for row in rows)


def rows_of(table: pandas.DataFrame, time: str) -> Iterator[Row]:
    names = [time, "time_nanos", "attributes.wide", "attributes.code"]
    for micros, nanos, wide, code in table[names].itertuples(index=False):
        whole = round(micros.to_pydatetime().timestamp() * 10**6) * 1_000 + nanos
        yield whole, wide, None if pandas.isna(code) else int(code)


def storing(program: str, data: Path, storage_settings: str) -> AbstractContextManager[Server]:
    """Runs a server with these settings."""
    settings = data.with_suffix(".toml")
    settings.write_text(f"[storage]\ndelete_grace_ms = 0\n{storage_settings}\n")
    return serving("--data", data, "--config", settings, needle=[program])


def text_lines(day: int) -> Iterator[str]:
    """Lines whose templates have every kind of reference, and braces of their own."""
    chance = random.Random(day)
    for number in range(600):
        clock = f"{number % 24:02}:{number % 60:02}:07"
        trace = f"trace_id={chance.getrandbits(128):032x} span_id={chance.getrandbits(64):016x}"
        pairs = f"took={chance.uniform(-9, 9):.3f} n={chance.getrandbits(62)} ok=true a/b=Zoë"
        yield f"2026-03-0{day}T{clock}.{number:03}+05:30 WARN cart {{{number}}} {pairs} {trace}"
        seconds = 1_772_323_200 + day * 86_400 + number
        yield f"time={seconds}{number:03} level=info msg=paid {pairs}"


def check_lines(program: str, data: Path) -> None:
    """Checks the view of the manual, and the setting that writes the lines as a column."""
    sent: list[str] = []
    for day, setting in (1, "false"), (3, "true"):
        lines = list(text_lines(day))
        sent += lines
        with storing(program, data, f"original_line_column = {setting}") as server:
            server.post("/api/v1/logs", "\n".join(lines), "text/plain")
            server.post("/api/v1/admin/flush", "{}")
    view = VIEW.read_text()
    duckdb.sql(view.replace("DIR", str(data)))

    def texts(column: str) -> list[str]:
        rows = duckdb.sql(f'SELECT "{column}" FROM lines WHERE "{column}" IS NOT NULL').fetchall()
        return sorted(text for (text,) in rows)

    templates = "".join(texts("line_template"))
    references = [":clock}", ":fraction}", "{seconds}", "{trace_id}", "{span_id}", "{body}"]
    for reference in *references, "{3:attributes.took}", "{attributes.n}", "{attributes.ok}":
        assert reference in templates, f"no template has {reference}"
    assert texts("line") == sorted(sent), "the view has other lines"
    assert texts("attributes.log.record.original") == sorted(lines), "the column has other lines"
    print(f"DuckDB {duckdb.__version__} rebuilds all lines")


def check_tables(program: str, data: Path) -> None:
    """Writes a compound shard whose segments have different columns, and a plain shard."""
    with storing(program, data, "merge_bytes_max = 1000000") as server:
        sent = [row for part in range(3) for row in send(server, part)]
    builder = pyspark.sql.SparkSession.builder.master("local[1]").config("spark.ui.enabled", False)
    spark = builder.config("spark.driver.host", "127.0.0.1").getOrCreate()
    for signal, time in ("logs", "timestamp"), ("spans", "start"):
        assert len(list(data.glob(f"default/{signal}/*/*-c.parquet"))) == 1
        for reader, table in tables(f"{data}/default/{signal}", spark):
            assert sorted(rows_of(table, time)) == sent, f"{reader} reads other {signal}"
            print(f"{reader} reads all {signal}")


with tempfile.TemporaryDirectory() as temporary:
    check_lines(sys.argv[1], Path(temporary) / "lines")
    check_tables(sys.argv[1], Path(temporary) / "tables")
