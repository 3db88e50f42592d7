"""Runs the logging libraries. Each function returns a log for each of its layouts."""

import json
import logging
import time
from dataclasses import asdict
from pathlib import Path

from commands import TOOLS, run
from events import Event, Log, expect

PYTHON = {
    "python-default": logging.BASIC_FORMAT,
    "python-dashes": "%(asctime)s - %(name)s - %(levelname)s - %(message)s",
    "python-padded-right": "%(asctime)s %(levelname)-8s %(name)-12s %(message)s",
    "python-padded-left": "%(asctime)s %(levelname)8s %(message)s",
    "python-level-first": "%(levelname)8s %(asctime)s %(name)s: %(message)s",
    "python-request": "[%(asctime)s] %(levelname)-8s [%(request_id)s] %(message)s",
}
# Spring Boot's are CONSOLE_LOG_PATTERN of its defaults.xml without colours, for process 4711.
SPRING_END = "[%15.15t] %-40.40logger{39} : %m%n%wEx"
LOGBACK = {
    "logback-default": "%d{HH:mm:ss.SSS} [%thread] %-5level %logger{36} - %msg%n",
    "logback-spring-2": "%d{yyyy-MM-dd HH:mm:ss.SSS} %5p 4711 --- " + SPRING_END,
    "logback-spring-3": "%d{yyyy-MM-dd'T'HH:mm:ss.SSSXXX} %5p 4711 --- [logback-spring-3] "
    + SPRING_END,
    "logback-level-first": "%5p %d [%t] %c - %m%n",
    "logback-request": "%d %-5level [%thread] %logger request_id=%X{request_id} - %msg%n",
    "logback-colours": "%d %highlight(%-5level) %cyan(%logger{15}) - %msg%n",
}
# node/log.cjs defines them.
PINO = ["pino-default", "pino-words", "pino-pretty", "pino-pretty-colours"]

# Where Debian installs them.
JARS = [f"/usr/share/java/{name}.jar" for name in ("logback-classic", "logback-core", "slf4j-api")]


def python(events: list[Event], folder: Path) -> dict[str, Log]:
    """Log with the module `logging`."""
    root = logging.getLogger("shop")
    root.setLevel(logging.DEBUG)
    root.propagate = False
    for name, layout in PYTHON.items():
        formatter = logging.Formatter(layout)
        formatter.converter = time.gmtime
        handler = logging.FileHandler(folder / name, encoding="utf-8")
        handler.setFormatter(formatter)
        root.addHandler(handler)
    start = time.time()
    for number, event in enumerate(events):
        _log_in_python(root.getChild("orders.db") if number % 3 else root, event)
    end = time.time()
    while root.handlers:
        root.handlers.pop().close()
    return {
        name: Log(
            folder / name,
            [expect(event, "request_id" in layout) for event in events],
            start,
            end,
            has_times="asctime" in layout,
        )
        for name, layout in PYTHON.items()
    }


def _log_in_python(logger: logging.Logger, event: Event) -> None:
    extra = {"request_id": event.request_id}
    if not event.failure:
        logger.log(getattr(logging, event.level.upper()), event.message, extra=extra)
        return
    try:
        try:
            raise ConnectionError(event.cause)
        except ConnectionError as cause:
            raise RuntimeError(event.failure) from cause
    except RuntimeError:
        logger.exception(event.message, extra=extra)


def logback(events: list[Event], folder: Path) -> dict[str, Log]:
    """Log with logback."""
    java = ["java", "-Duser.timezone=UTC", "-cp", ":".join(JARS)]
    files = [word for name, layout in LOGBACK.items() for word in (str(folder / name), layout)]
    fields = [(e.level, e.request_id, e.message, e.failure, e.cause) for e in events]
    stdin = "".join(f"{field}\0" for event in fields for field in event)
    start = time.time()
    run(*java, Path(__file__).with_name("Log.java"), *files, stdin=stdin)
    end = time.time()
    return {
        name: Log(folder / name, [expect(e, "request_id" in layout) for e in events], start, end)
        for name, layout in LOGBACK.items()
    }


def pino(events: list[Event], folder: Path) -> dict[str, Log]:
    """Log with pino."""
    script = TOOLS / "pino/log.cjs"
    stdin = json.dumps([asdict(event) for event in events])
    records = [expect(event, layout_has_request_id=True) for event in events]
    logs = {}
    for name in PINO:
        start = time.time()
        output = run("env", "TZ=UTC", "node", script, name, stdin=stdin)
        (folder / name).write_text(output, encoding="utf-8")
        logs[name] = Log(folder / name, records, start, time.time())
    return logs
