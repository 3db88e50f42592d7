"""Runs the application once against a needle server, for all tests."""

import os
from collections.abc import Iterator

import pytest

from ledger import Entry
from scenario import Load, Outcome, run_scenario
from server import Server, serving
from services import Exporter

LOAD = Load(rounds=2, interval_s=0.05, seed=int(os.environ.get("SEED", "1")))


@pytest.fixture(scope="session")
def server() -> Iterator[Server]:
    """Start an empty server."""
    with serving() as started:
        yield started


@pytest.fixture(scope="session")
def outcome(server: Server, tmp_path_factory: pytest.TempPathFactory) -> Outcome:
    """Run the application, and import nginx's log."""
    exporter = Exporter(server.url, is_json=False)
    done = run_scenario(LOAD, exporter, tmp_path_factory.mktemp("application"))
    server.send("", "--service", "nginx", str(done.access_log))
    return done


@pytest.fixture
def ledger(outcome: Outcome) -> list[Entry]:
    """Return the requests of the run."""
    return outcome.ledger


@pytest.fixture
def api(server: Server, outcome: Outcome) -> Server:
    """Return the server once it has all records of the run."""
    return server
