"""Runs the commands of containers as processes of this machine.

A container keeps its arguments, variables and files. Only two things are mapped: a path below a
mount becomes one of this machine, and `HOST:PORT` becomes a port of the loopback interface.
"""

import os
import re
import socket
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Optional

from commands import ENVIRONMENT, REPOSITORY, Argument

PROGRAM = os.environ["PROGRAM"]
DEPLOY = REPOSITORY / "deploy"
DEADLINE_S = 90
# Linux gives outgoing connections ports above these.
PORTS = iter(range(20_000 + os.getpid() % 100 * 100, 32_768))

Json = Any


@dataclass
class Container:
    """What an engine would start."""

    host: str
    command: list[str]
    variables: dict[str, str] = field(default_factory=dict)
    mounts: dict[str, Path] = field(default_factory=dict)


class Machine(ExitStack):
    """The processes and addresses of a test. Leaving it ends the processes."""

    def __init__(self, folder: Path) -> None:
        """Keep logs and volumes in this folder."""
        super().__init__()
        self.folder = folder
        # The local port of each `HOST:PORT`. Several addresses may lead to one port.
        self.ports: dict[str, int] = {}
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def listen(self, address: str) -> int:
        """Give an address a local port, unless it has one."""
        while address not in self.ports:
            with socket.socket() as probe, suppress(OSError):
                probe.bind(("127.0.0.1", port := next(PORTS)))
                self.ports[address] = port
        return self.ports[address]

    def volume(self, name: str) -> Path:
        """Return a folder that outlives containers."""
        path = self.folder / "volumes" / name.lstrip("/")
        path.mkdir(parents=True, exist_ok=True)
        return path

    def translate(self, container: Container, text: str) -> str:
        """Map the paths and addresses in a text. An address where nothing listens is an error."""

        def address(match: re.Match[str]) -> str:
            if match[1] == "0.0.0.0":
                return f"127.0.0.1:{self.listen(f'{container.host}:{match[2]}')}"
            return f"localhost:{self.ports[match[0]]}"

        text = re.sub(r"([\w.-]+):(\d{4})\b", address, text)
        if not container.mounts:
            return text
        mounts = "|".join(map(re.escape, sorted(container.mounts, key=len, reverse=True)))
        return re.sub(rf"(?<![\w/])({mounts})\b", lambda it: str(container.mounts[it[0]]), text)

    def command(self, container: Container, *other: str) -> list[str]:
        """Return the command of a container, or another one that runs in it."""
        variables = [f"{name}={value}" for name, value in container.variables.items()]
        words = ["env", *variables, *(other or container.command)]
        return [word if word == PROGRAM else self.translate(container, word) for word in words]

    def start(self, container: Container) -> None:
        """Start a container."""
        self.spawn(container.host, *self.command(container))

    def spawn(self, name: str, *command: Argument) -> None:
        """Start a process that must run until it is stopped."""
        with (self.folder / f"{name}.log").open("wb") as log:
            process = subprocess.Popen(
                command, stdout=log, stderr=log, cwd=self.folder, env=ENVIRONMENT
            )
        self.processes[name] = process
        self.callback(process.wait)
        self.callback(process.kill)

    def stop(self, name: str, code: int = 0) -> None:
        """Send SIGTERM, and expect this exit code."""
        process = self.processes.pop(name)
        process.terminate()
        assert process.wait(DEADLINE_S) == code, self.log(name)

    def log(self, name: str) -> str:
        """Return the output of a process."""
        return (self.folder / f"{name}.log").read_text()

    def poll(self, what: str, is_done: Callable[..., object], *arguments: object) -> None:
        """Wait for a condition. Fail at once if a process exits."""
        deadline = time.monotonic() + DEADLINE_S
        while not is_done(*arguments):
            for name, process in self.processes.items():
                assert process.poll() is None, f"{name} exited:\n{self.log(name)[-3000:]}"
            assert time.monotonic() < deadline, f"{what} timed out: see the logs in {self.folder}"
            time.sleep(0.2)

    def poll_url(self, url: str, ca: Optional[Path] = None) -> None:
        """Wait for the status 200."""
        self.poll(url, lambda: fetch(url, ca=ca)[0] == 200)


def fetch(url: str, token: str = "", ca: Optional[Path] = None, body: str = "") -> tuple[int, str]:
    """Return the status and the body of an answer, or 0 and the error."""
    request = urllib.request.Request(url, body.encode() or None)
    if body:
        request.add_header("Content-Type", "application/json")
    if token:
        request.add_header("Authorization", f"Bearer {token}")
    context = ssl.create_default_context(cafile=ca) if ca else None
    try:
        with urllib.request.urlopen(request, timeout=DEADLINE_S, context=context) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError as error:
        return 0, str(error)


def image_variables() -> dict[str, str]:
    """Return the variables that the image of needle sets."""
    return dict(re.findall(r"(?m)^ENV (\w+)=(.*)$", (DEPLOY / "Dockerfile").read_text()))
