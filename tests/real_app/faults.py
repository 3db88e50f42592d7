"""Breaks the running application. Each fault lasts for a block, and is repaired after it."""

import signal
from collections.abc import Iterator
from contextlib import contextmanager

from commands import poll, run
from deployment import BAD_RELEASE, FILL_SURCHARGES, Deployment
from processes import Process, running


@contextmanager
def nothing(_deployment: Deployment) -> Iterator[None]:
    """Leave the application healthy."""
    yield


@contextmanager
def killed(deployment: Deployment, service: str) -> Iterator[None]:
    """Kill a service."""
    deployment.send_signal(service, signal.SIGKILL)
    yield
    deployment.start(service)


@contextmanager
def frozen(deployment: Deployment, service: str) -> Iterator[None]:
    """Pause a service. The kernel still accepts its connections."""
    deployment.send_signal(service, signal.SIGSTOP)
    try:
        yield
    finally:
        deployment.send_signal(service, signal.SIGCONT)


@contextmanager
def stopped_database(deployment: Deployment) -> Iterator[None]:
    """Shut PostgreSQL down."""
    deployment.database.control("stop")
    try:
        yield
    finally:
        deployment.database.control("start")


@contextmanager
def locked_table(deployment: Deployment) -> Iterator[None]:
    """Hold a lock on the reviews, as a long migration does."""
    database = deployment.database
    statements = ["BEGIN", "LOCK TABLE shop_review", r"\echo locked", "SELECT pg_sleep(3600)"]
    command = [*database.psql, *(f"--command={statement}" for statement in statements)]
    with running(Process(command, deployment.services.folder / "lock.out", ready_text="locked")):
        yield
    # A sleeping session does not notice that its client is gone.
    database.execute(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    )


@contextmanager
def leaking_pool(deployment: Deployment) -> Iterator[None]:
    """Delete some surcharges. `prices` loses a connection for each one that it misses."""
    deployment.database.execute("DELETE FROM surcharge WHERE product % 3 = 0")
    yield
    deployment.database.execute(FILL_SURCHARGES)
    # The lost connections would keep the process from exiting.
    deployment.send_signal("prices", signal.SIGKILL)
    deployment.start("prices")


@contextmanager
def bad_release(deployment: Deployment) -> Iterator[None]:
    """Run the release of the shop that has a KeyError and an N+1 query."""
    deployment.start("shop", BAD_RELEASE)
    yield
    deployment.start("shop")


@contextmanager
def backlog(deployment: Deployment) -> Iterator[None]:
    """Flood the queue, so that the tasks of customers wait longer and longer."""
    with running(deployment.services.backfill()):
        yield
    length = ["redis-cli", "-p", str(deployment.ports.redis), "LLEN", "celery"]
    poll("an empty queue", lambda: int(run(*length)) == 0)
