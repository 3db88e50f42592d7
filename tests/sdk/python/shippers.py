"""Sends one warning with each client, and prints the names of the clients.

The arguments are the addresses of the listeners http, syslog, gelf and forward.
"""

import logging
import logging.handlers
import sys

import graypy
import logging_loki
from elasticsearch import Elasticsearch, helpers
from fluent.sender import FluentSender
from opentelemetry.exporter.zipkin.json import ZipkinExporter
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from splunk_handler import SplunkHandler


def address(argument: str) -> tuple[str, int]:
    host, port = argument.split(":")
    return host, int(port)


def line(client: str) -> str:
    print(client)
    return f"Käse request_id=req-{client}-1 is sold out"


def warn(client: str, handler: logging.Handler, form: str = "%(message)s") -> None:
    handler.setFormatter(logging.Formatter(form))
    logger = logging.getLogger(client)
    logger.addHandler(handler)
    logger.warning(line(client))


def main() -> None:
    http, syslog, gelf, forward = map(address, sys.argv[1:])
    url = f"http://{sys.argv[1]}"
    warn("syslog", logging.handlers.SysLogHandler(syslog), "shop: %(message)s")
    warn("gelf", graypy.GELFUDPHandler(*gelf, localname="shop", debugging_fields=False))
    warn("loki", logging_loki.LokiHandler(f"{url}/loki/api/v1/push", {"app": "shop"}, version="1"))
    plain = {"protocol": "http", "verify": False, "flush_interval": 0}
    splunk = SplunkHandler(*http, "any", "main", source="shop", **plain)
    warn("splunk", splunk, "%(levelname)s %(message)s")
    FluentSender("shop", *forward).emit(None, {"level": "warn", "message": line("fluent")})
    document = {"message": line("elastic"), "service": "shop", "log": {"level": "warn"}}
    helpers.bulk(Elasticsearch(f"{url}/elasticsearch"), [document], index="logs")

    tracing = TracerProvider(resource=Resource({"service.name": "shop"}))
    tracing.add_span_processor(SimpleSpanProcessor(ZipkinExporter(endpoint=f"{url}/api/v2/spans")))
    tracing.get_tracer("shop").start_span("checkout").end()


main()
