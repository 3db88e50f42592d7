"""Runs the application as in production, so that its parts can be broken and replaced."""

import os
import re
import signal
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, fields, replace
from pathlib import Path

import infrastructure
import mocks
from json_server import serving_json
from ports import Ports
from postgres import Postgres
from processes import Process, free_ports, running, running_one
from scenario import RELEASES
from services import PRICES_VERSION, Exporter, Release, Services

GOOD_RELEASE, BAD_RELEASE = RELEASES
FILL_SURCHARGES = (
    "INSERT INTO surcharge SELECT generate_series(1, 50), 20 ON CONFLICT (product) DO NOTHING"
)


@dataclass(frozen=True)
class LogFile:
    """The output of one process, and the labels that a log shipper adds to its lines."""

    path: Path
    labels: dict[str, str]


class Deployment:
    """The running services. Each start of a service gets a new log file."""

    def __init__(self, services: Services, database: Postgres) -> None:
        """Prepare to start services beside a running nginx and a running database."""
        self.services = services
        self.ports = services.ports
        self.database = database
        self.logs = [LogFile(services.folder / infrastructure.ACCESS_LOG, {"service": "nginx"})]
        self._stacks: dict[str, ExitStack] = {}
        self._process_ids: dict[str, list[int]] = {}

    def start(self, name: str, release: Release = GOOD_RELEASE) -> None:
        """Start a service, in place of its earlier process."""
        self.stop(name)
        log = self.services.folder / f"{name}-{len(self.logs)}.out"
        version = PRICES_VERSION if name == "prices" else release.version
        self.logs.append(LogFile(log, {"service": name, "version": version}))

        process = replace(self._describe(name, release), log=log)
        self._stacks[name] = ExitStack()
        child = self._stacks[name].enter_context(running_one(process))
        forks = re.findall(r"Booting worker with pid: (\d+)", log.read_text())
        self._process_ids[name] = [child.pid, *map(int, forks)]

    def stop(self, name: str) -> None:
        """Let a service export its last spans and exit."""
        if stack := self._stacks.pop(name, None):
            stack.close()

    def send_signal(self, name: str, number: signal.Signals) -> None:
        """Signal all processes of a service, the parent first."""
        for process_id in self._process_ids[name]:
            os.kill(process_id, number)

    def _describe(self, name: str, release: Release) -> Process:
        if name == "prices":
            return self.services.prices()
        return self.services.shop(release) if name == "shop" else self.services.worker(release)


@contextmanager
def deployed(exporter: Exporter, folder: Path) -> Iterator[Deployment]:
    """Run the healthy application until the block ends."""
    ports = Ports(*free_ports(len(fields(Ports))))
    services = Services(ports, exporter, folder, is_production=True)
    with ExitStack() as stack:
        stack.enter_context(serving_json(ports.partner, mocks.partner))
        stack.enter_context(serving_json(ports.model, mocks.Model().respond))
        database = stack.enter_context(infrastructure.postgresql(ports.postgresql))
        redis = infrastructure.redis(ports.redis, folder)
        nginx = infrastructure.nginx(ports, folder, log_format="json")
        stack.enter_context(running(redis, nginx))

        services.seed_database()
        database.execute("CREATE TABLE surcharge (product integer PRIMARY KEY, cents integer)")
        database.execute(FILL_SURCHARGES)

        deployment = Deployment(services, database)
        for name in ("prices", "worker", "shop"):
            stack.callback(deployment.stop, name)
            deployment.start(name)
        yield deployment
