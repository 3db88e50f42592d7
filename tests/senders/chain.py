"""Sends requests through Traefik (`gateway`), Deno (`checkout`) and pino (`payments`).

Each program exports its spans. Only pino logs the request id, among the headers of the request.
"""

import json
from contextlib import closing
from dataclasses import dataclass
from enum import Enum
from http.client import HTTPConnection
from pathlib import Path

from collector import send_pod_lines
from commands import TOOLS, WAIT_S, Argument, poll
from processes import Process, free_ports, running
from server import Server

PROGRAMS = Path(__file__).resolve().parent / "programs"


@dataclass(frozen=True)
class Request:
    """A request to the gateway, and the status of its answer."""

    id: str
    target: str
    status: int


REQUESTS = [
    Request("7c1f4b52-93ad-4e06-b8d1-52e0a6c3f914", "/checkout", 200),
    Request("e2a90d37-51c8-4b7f-9a64-0f3b8d1c75e2", "/checkout?fail=1", 502),
    Request("49d6f8a1-0b2e-47c3-85f9-c7a1e4306db8", "/checkout?coupon=spring", 200),
    Request("b58307ce-f649-41da-a0b3-6e92d5f8c417", "/checkout?fail=1", 502),
    Request("1ae4c690-8d75-4f21-be08-39d7b2a65fc3", "/checkout", 200),
]
LOGS_PER_REQUEST = {"gateway": 1, "checkout": 1, "payments": 2}
# A server span in each service, and a client span in the first two.
SPANS_PER_REQUEST = 5


class Way(Enum):
    """How the logs reach the server."""

    # The output of each program is posted as it is.
    POSTED = "posted"
    # The output is sent as the Collector sends that of a pod.
    COLLECTOR = "collector"
    # Each program exports its logs as OTLP.
    SDK = "sdk"


@dataclass(frozen=True)
class Chain:
    """The three services, and where their records go."""

    needle: Server
    folder: Path
    way: Way

    def run(self) -> None:
        """Send REQUESTS, and wait until the server has all their records."""
        gateway, checkout, payments = free_ports(3)
        with running(
            self._pino(payments), self._deno(checkout, payments), self._traefik(gateway, checkout)
        ):
            poll("the routes of Traefik", lambda: _has_routes(gateway))
            for request in REQUESTS:
                assert _status(gateway, request.target, request.id) == request.status

            # Traefik keeps running, because it may stop without exporting its last logs.
            if self.way != Way.SDK:
                for service in LOGS_PER_REQUEST:
                    self._send_output(service)
            poll("all records of the chain", self._is_stored)

    def _is_stored(self) -> bool:
        records = len(REQUESTS) * (SPANS_PER_REQUEST + sum(LOGS_PER_REQUEST.values()))
        return self.needle.count("-url.path:/ping") >= records

    def _send_output(self, service: str) -> None:
        count = len(REQUESTS) * LOGS_PER_REQUEST[service]
        poll(f"{count} lines of {service}", lambda: len(self._json_lines(service)) >= count)

        lines = self._json_lines(service)
        if self.way == Way.COLLECTOR:
            send_pod_lines(self.needle, service, lines)
        else:
            self.needle.post(f"/api/v1/logs?service={service}", "\n".join(lines))

    def _json_lines(self, service: str) -> list[str]:
        lines = (self.folder / f"{service}.out").read_text().splitlines()
        return [line for line in lines if line.startswith("{")]

    def _traefik(self, port: int, callee: int) -> Process:
        routers = {
            "shop": {"rule": "PathPrefix(`/checkout`)", "service": "shop"},
            "ping": {"rule": "Path(`/ping`)", "service": "ping@internal"},
        }
        services = {"shop": {"loadBalancer": {"servers": [{"url": f"http://127.0.0.1:{callee}"}]}}}
        routes = self.folder / "routes.yaml"
        routes.write_text(json.dumps({"http": {"routers": routers, "services": services}}))

        command: list[Argument] = [
            TOOLS / "chain/bin/traefik",
            "--global.checknewversion=false",
            "--global.sendanonymoususage=false",
            f"--entrypoints.web.address=127.0.0.1:{port}",
            f"--providers.file.filename={routes}",
            "--ping.manualrouting=true",
            "--accesslog.format=json",
            # Until the routes are loaded, a ping would be logged with the status 404.
            "--accesslog.filters.statuscodes=200,502",
            "--tracing.servicename=gateway",
            f"--tracing.otlp.http.endpoint={self.needle.url}/v1/traces",
        ]
        if self.way == Way.SDK:
            command += [
                "--experimental.otlplogs=true",
                "--accesslog.otlp.servicename=gateway",
                f"--accesslog.otlp.http.endpoint={self.needle.url}/v1/logs",
            ]
        return Process(command, self.folder / "gateway.out")

    def _deno(self, port: int, callee: int) -> Process:
        variables = {
            **self._variables("checkout", port),
            "DENO_NO_UPDATE_CHECK": "1",
            "OTEL_DENO": "true",
            "OTEL_DENO_CONSOLE": "capture" if self.way == Way.SDK else "ignore",
            "PAYMENTS_URL": f"http://127.0.0.1:{callee}",
        }
        arguments = ["run", "--no-config", "--no-remote", "--allow-env", "--allow-net=127.0.0.1"]
        command: list[Argument] = [TOOLS / "chain/bin/deno", *arguments, PROGRAMS / "checkout.js"]
        return Process(command, self.folder / "checkout.out", variables, "Listening")

    def _pino(self, port: int) -> Process:
        variables = {
            **self._variables("payments", port),
            "OTEL_NODE_RESOURCE_DETECTORS": "env",
            "OTEL_LOGS_EXPORTER": "otlp" if self.way == Way.SDK else "none",
        }
        command: list[Argument] = ["node", TOOLS / "payments/payments.cjs"]
        return Process(command, self.folder / "payments.out", variables, "Listening")

    def _variables(self, service: str, port: int) -> dict[str, str]:
        return {
            "PORT": str(port),
            "OTEL_SERVICE_NAME": service,
            "OTEL_EXPORTER_OTLP_ENDPOINT": self.needle.url,
            "OTEL_METRICS_EXPORTER": "none",
            "OTEL_BSP_SCHEDULE_DELAY": "100",
            "OTEL_BLRP_SCHEDULE_DELAY": "100",
        }


def _has_routes(port: int) -> bool:
    try:
        return _status(port, "/ping", "") == 200
    except ConnectionError:
        return False


def _status(port: int, target: str, request_id: str) -> int:
    with closing(HTTPConnection("127.0.0.1", port, timeout=WAIT_S)) as connection:
        connection.request("GET", target, headers={"X-Request-Id": request_id})
        return connection.getresponse().status
