"""Runs the whole application: a healthy release, then one with three troubles.

The troubles are a KeyError on `quote/<int:id>/`, an N+1 query on `latest/`, and a rate limit of the
model, which makes tasks fail.
"""

from contextlib import ExitStack
from dataclasses import dataclass, fields
from pathlib import Path

import infrastructure
import mocks
from commands import poll
from json_server import serving_json
from ledger import Entry
from ports import Ports
from processes import free_ports, running
from services import Exporter, Release, Services
from traffic import Driver

RELEASES = [Release("1.4.0", has_bugs=False), Release("1.5.0", has_bugs=True)]


@dataclass(frozen=True)
class Load:
    """How much the driver sends to each release, and how fast."""

    rounds: int
    interval_s: float
    seed: int


@dataclass(frozen=True)
class Outcome:
    """What a run leaves besides its exports."""

    ledger: list[Entry]
    access_log: Path
    ports: Ports


def run_scenario(load: Load, exporter: Exporter, folder: Path) -> Outcome:
    """Run the application under load. On return, all services have exported and exited."""
    ports = Ports(*free_ports(len(fields(Ports))))
    services = Services(ports, exporter, folder)
    model = mocks.Model()
    driver = Driver(ports.nginx, load.seed, load.interval_s)
    with ExitStack() as stack:
        stack.enter_context(serving_json(ports.partner, mocks.partner))
        stack.enter_context(serving_json(ports.model, model.respond))
        stack.enter_context(infrastructure.postgresql(ports.postgresql))
        redis = infrastructure.redis(ports.redis, folder)
        nginx = infrastructure.nginx(ports, folder)
        stack.enter_context(running(redis, nginx, services.prices()))
        services.seed_database()
        for release in RELEASES:
            model.is_limited = release.has_bugs
            with running(services.shop(release), services.worker(release)):
                for _ in range(load.rounds):
                    driver.send_round(release.version)
                _poll_completions(driver.ledger, model)
    return Outcome(driver.ledger, folder / infrastructure.ACCESS_LOG, ports)


def _poll_completions(ledger: list[Entry], model: mocks.Model) -> None:
    """Wait until each task has reached the model. A worker ends its task before it exits."""
    reviews = {entry.prompt: entry for entry in ledger if entry.prompt}
    poll("the tasks", lambda: all(prompt in model.completions for prompt in reviews))
    for prompt, entry in reviews.items():
        entry.completion = model.completions[prompt]
