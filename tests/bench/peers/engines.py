"""Loads records into needle, DuckDB and ClickHouse, asks them, and reads their CPU time."""

import http.client
import itertools
import json
import time
import urllib.parse
from pathlib import Path

import chdb.session
import duckdb
from server import Server

Rows = list[list[object]]


class Needle:
    """A server with its default settings."""

    def __init__(self, server: Server, folder: Path) -> None:
        self.folder = folder
        self.pid = server.pid
        self.connection = http.client.HTTPConnection(server.url.removeprefix("http://"))

    def cpu(self) -> float:
        # The clock of another process, as clock_getcpuclockid(3) computes it on Linux.
        return time.clock_gettime(~self.pid << 3 | 2)

    def request(self, path: str, body: bytes | None = None, content_type: str = "") -> bytes:
        while True:
            method = "GET" if body is None else "POST"
            self.connection.request(method, path, body, {"content-type": content_type})
            response = self.connection.getresponse()
            answer = response.read()
            if response.status == 200:
                return answer
            if response.status != 503:
                raise RuntimeError(f"{path}: {answer!r}")

    def send_lines(self, lines: Path) -> None:
        with lines.open("rb") as file:
            while body := b"".join(itertools.islice(file, 1_000)):
                self.request("/api/v1/logs", body, "application/x-ndjson")

    def merge(self) -> None:
        self.request("/api/v1/admin/flush?merge=true", b"")
        self.connection.close()

    def size(self) -> int:
        kept = (file for file in self.folder.rglob("*.*") if file.suffix != ".wal")
        return sum(file.stat().st_size for file in kept)

    def peak_memory(self) -> int:
        status = Path(f"/proc/{self.pid}/status").read_text()
        return int(status.split("VmHWM:")[1].split()[0]) * 1024

    def ask(self, query: str, **times: str) -> Rows:
        if not query:
            return [[self.request("/healthz")]]
        text = urllib.parse.urlencode({"q": query, **times})
        if "|" in query:
            return json.loads(self.request(f"/api/v1/aggregate?{text}"))["rows"]
        records = json.loads(self.request(f"/api/v1/search?limit=100&{text}"))["records"]
        return [[record["body"]] for record in records]


class DuckDb:
    """A table in DuckDB's own file, read by one thread."""

    cpu = staticmethod(time.process_time)

    def __init__(self, folder: Path) -> None:
        self.file = folder / "duck.db"
        self.database = duckdb.connect(self.file, config={"threads": 1})

    def load(self, lines: Path) -> None:
        columns = "* replace (timestamp::timestamp as timestamp)"
        self.database.sql(f"create table logs as select {columns} from read_json('{lines}')")
        self.database.sql("checkpoint")

    def size(self) -> int:
        return self.file.stat().st_size

    def types(self) -> dict[str, str]:
        return {row[0]: row[1] for row in self.database.sql("describe logs").fetchall()}

    def ask(self, query: str) -> Rows:
        return [list(row) for row in self.database.execute(query or "select 1").fetchall()]


class ClickHouse:
    """A MergeTree table in order of time with zstd, read by one thread, without cached results."""

    cpu = staticmethod(time.process_time)

    def __init__(self, folder: Path) -> None:
        self.session = chdb.session.Session(str(folder / "clickhouse"))
        self.session.query("create database bench")
        self.session.query("use bench")
        self.session.query("set max_threads = 1, date_time_input_format = 'best_effort'")
        self.session.query("set use_query_condition_cache = 0")
        self.session.query("set output_format_json_quote_64bit_integers = 0")

    def create(self, duck: DuckDb) -> None:
        """Creates the table with the columns that DuckDB has found."""
        types = duck.types()
        few = 'select count(distinct "{}") < 10000 from logs'
        texts = (name for name, kind in types.items() if kind == "VARCHAR")
        repeating = [name for name in texts if duck.ask(few.format(name))[0][0]]

        own = {"TIMESTAMP": "DateTime64(9)", "BIGINT": "Int64", "DOUBLE": "Float64"}
        named = {name: own.get(kind, "String") for name, kind in types.items()}
        named |= dict.fromkeys(repeating, "LowCardinality(String)")
        columns = ", ".join(f'"{name}" {kind} codec(ZSTD)' for name, kind in named.items())
        self.session.query(f"create table logs ({columns}) engine MergeTree order by timestamp")

    def insert(self, lines: Path) -> None:
        self.session.query(f"insert into logs from infile '{lines}' format JSONEachRow")

    def load(self, lines: Path) -> None:
        self.insert(lines)
        self.session.query("optimize table logs final")

    def size(self) -> int:
        parts = "select sum(bytes_on_disk) from system.parts where active and table = 'logs'"
        return int(str(self.ask(parts)[0][0]))

    def ask(self, query: str) -> Rows:
        answer = self.session.query(query or "select 1", "JSONCompactEachRow")
        return [json.loads(line) for line in answer.bytes().splitlines()]


Engine = Needle | DuckDb | ClickHouse
