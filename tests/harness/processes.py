"""Starts and stops servers and other processes that run beside a test."""

import os
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from commands import WAIT_S, Argument, poll


@dataclass(frozen=True)
class Process:
    """A command, and the file for its output."""

    command: list[Argument]
    log: Path
    # The process inherits only PATH, so no setting of the developer reaches an SDK.
    variables: dict[str, str] = field(default_factory=dict)
    # The process is ready when its output has this text.
    ready_text: str = ""


@contextmanager
def running(*processes: Process) -> Iterator[None]:
    """Run processes until the block ends. The block begins when all of them are ready."""
    with ExitStack() as stack:
        children = [stack.enter_context(_started(process)) for process in processes]
        for process, child in zip(processes, children):
            _poll_ready(process, child)
        yield


@contextmanager
def running_one(process: Process) -> Iterator["subprocess.Popen[bytes]"]:
    """Run one process like `running`, and yield it, so that the block can signal it."""
    with _started(process) as child:
        _poll_ready(process, child)
        yield child


def is_listening(port: int) -> bool:
    """Return whether a port on loopback accepts connections."""
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def free_ports(count: int) -> list[int]:
    """Find distinct free ports on loopback."""
    with ExitStack() as stack:
        sockets = [
            stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)
        ]
        return [listener.getsockname()[1] for listener in sockets]


@contextmanager
def _started(process: Process) -> Iterator["subprocess.Popen[bytes]"]:
    folder = process.log.parent
    variables = {"PATH": os.environ["PATH"], "HOME": str(folder), "TZ": "UTC", **process.variables}
    with process.log.open("wb") as log:
        child = subprocess.Popen(process.command, stdout=log, stderr=log, cwd=folder, env=variables)
    try:
        yield child
    finally:
        child.terminate()
        try:
            child.wait(WAIT_S)
        finally:
            child.kill()
            child.wait()


def _poll_ready(process: Process, child: "subprocess.Popen[bytes]") -> None:
    def is_ready() -> bool:
        assert child.poll() is None, f"{process.log.stem} exited:\n{process.log.read_text()}"
        return process.ready_text in process.log.read_text()

    poll(f"{process.ready_text!r} in {process.log}", is_ready)
