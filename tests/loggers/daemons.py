"""Runs nginx and PostgreSQL. Each function returns a log for each of its layouts."""

import json
import shutil
import time
from contextlib import closing
from dataclasses import replace
from http.client import HTTPConnection
from pathlib import Path
from subprocess import Popen
from urllib.parse import quote

from commands import TIMEOUT_S, poll, run
from events import Event, Expected, Log, expect
from postgres import temporary_postgres
from processes import free_ports, is_listening

NGINX = ["nginx-combined", "nginx-request", "nginx-json", "nginx-error"]
POSTGRESQL = {"postgresql-stderr": "log", "postgresql-csvlog": "csv", "postgresql-jsonlog": "json"}

# Every request writes one line to the error log. Below /warn/ it exceeds the rate limit, which the
# request for /ready has used up. Below /error/ it names a missing file.
NGINX_SETTINGS = """
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp;
    scgi_temp_path temp; uwsgi_temp_path temp;
    log_format request '$remote_addr - $remote_user [$time_local] "$request" $status '
        '$body_bytes_sent "$http_referer" "$http_user_agent" rt=$request_time '
        'request_id=$http_x_request_id';
    log_format json escape=json '{"time":"$time_iso8601","remote_addr":"$remote_addr",'
        '"request":"$request","status":$status,"http_user_agent":"$http_user_agent",'
        '"request_id":"$http_x_request_id"}';
    limit_req_zone $server_port zone=all:1m rate=1r/m;
    limit_req_log_level warn;
    server {
        listen 127.0.0.1:PORT;
        root missing;
        access_log nginx-combined combined;
        access_log nginx-request request;
        access_log nginx-json json;
        error_log nginx-error warn;
        location /ready { limit_req zone=all; access_log off; empty_gif; }
        location /warn/ { limit_req zone=all; empty_gif; }
    }
}
"""

# The prefix is that of Debian's postgresql.conf.
POSTGRESQL_SETTINGS = """
logging_collector = on
log_destination = 'stderr,csvlog,jsonlog'
log_filename = 'postgresql.log'
log_line_prefix = '%m [%p] %q%u@%d '
log_timezone = 'UTC'
"""
# The levels of RAISE, and of the log. A level of debugging would add the server's own messages.
RAISE = {"debug": "LOG", "info": "LOG", "warn": "WARNING", "error": "EXCEPTION"}
LEVEL_OF = {"LOG": "info", "WARNING": "warn", "EXCEPTION": "error", "FATAL": "fatal"}


def nginx(events: list[Event], folder: Path) -> dict[str, Log]:
    """Send each message of one line to nginx, as the path and as the user agent."""
    events = [event for event in events if "\n" not in event.message]
    [port] = free_ports(1)
    (folder / "nginx.conf").write_text(NGINX_SETTINGS.replace("PORT", str(port)))
    program = shutil.which("nginx") or "/usr/sbin/nginx"
    start = time.time()
    with Popen([program, "-p", folder, "-c", "nginx.conf"], env={"TZ": "UTC"}) as process:
        try:
            poll("nginx", lambda: is_listening(port))
            with closing(HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)) as connection:
                _get(connection, "/ready", {})
                for event in events:
                    headers = {"User-Agent": event.message, "X-Request-Id": event.request_id}
                    _get(connection, _path(event), headers)
        finally:
            process.terminate()
    end = time.time()
    return {
        name: Log(folder / name, [_request(name, e) for e in events], start, end) for name in NGINX
    }


def _get(connection: HTTPConnection, path: str, headers: dict[str, str]) -> None:
    connection.request("GET", path, headers={name: text.encode() for name, text in headers.items()})
    connection.getresponse().read()


def _error_level(event: Event) -> str:
    return "error" if event.level in ("info", "error") else "warn"


def _path(event: Event) -> str:
    # The mark stands apart, because the escape of a space would become a part of its word.
    return f"/{_error_level(event)}/{event.mark}/{quote(event.message)}"


def _request(layout: str, event: Event) -> Expected:
    if layout == "nginx-error":
        # Only the line about a missing file has the path without escapes.
        is_missing = _error_level(event) == "error"
        message = event.message if is_missing else "limiting requests"
        record = expect(replace(event, level=_error_level(event), message=message), False)
    else:
        record = replace(expect(event, layout != "nginx-combined"), level="", message="")
    return replace(record, details=[_path(event)])


def postgresql(events: list[Event], folder: Path) -> dict[str, Log]:
    """Raise each message in PostgreSQL, or make a statement fail with it."""
    start = time.time()
    with temporary_postgres("shop", POSTGRESQL_SETTINGS) as server:
        run(*server.psql, stdin="\n".join(map(_statement, events)))
        server.control("stop")
        # The process that writes the files ends after the server.
        logs = server.folder / "log"
        last = b"database system is shut down"
        poll("the last message", lambda: all(last in it.read_bytes() for it in logs.iterdir()))
        end = time.time()
        shutil.copytree(logs, folder, dirs_exist_ok=True)
    records = [*map(_raised, events), *_own_messages(folder / "postgresql.json")]
    return {
        name: Log(folder / f"postgresql.{suffix}", records, start, end)
        for name, suffix in POSTGRESQL.items()
    }


def _statement(event: Event) -> str:
    if event.failure:
        return f"SELECT\n'{event.message}'::integer\nAS amount;"
    return (
        f"DO $do$ BEGIN\n  RAISE {RAISE[event.level]} USING MESSAGE = $${event.message}$$,\n"
        "    DETAIL = 'the stock is ' || 'empty', HINT = 'order ' || 'more';\nEND $do$;"
    )


def _raised(event: Event) -> Expected:
    record = expect(event, layout_has_request_id=False)
    if event.failure:
        return replace(record, details=["invalid input syntax", "AS amount"])
    details = [*record.details, "the stock is empty", "order more"]
    return replace(record, level=LEVEL_OF[RAISE[event.level]], details=details)


def _own_messages(jsonlog: Path) -> list[Expected]:
    """Return what the server says about its start and its end, which depends on its version."""
    entries = [json.loads(line) for line in jsonlog.read_text(encoding="utf-8").splitlines()]
    return [
        Expected("server", e["message"], LEVEL_OF[e["error_severity"]], [], e["message"], [])
        for e in entries
        if e["backend_type"] != "client backend"
    ]
