"""Runs the server and the commands of one program in a scratch folder."""

from __future__ import annotations

import os
import re
import signal
import socket
import threading
from collections.abc import Iterator
from pathlib import Path
from subprocess import DEVNULL, PIPE, CompletedProcess, Popen
from typing import IO

from server import poll_addresses

DEADLINE_SECONDS = 120
LISTENER_VARIABLES = ["NEEDLE_HTTP", "NEEDLE_OTLP_HTTP", "NEEDLE_OTLP_GRPC"]


class Program:
    """Runs at most one server. With a catalog, that server is a node of a cluster."""

    def __init__(self, file: str, folder: Path, catalog: str = "") -> None:
        self.file = Path(file).resolve()
        self.folder = folder
        self.catalog = catalog
        self.addresses: dict[str, str] = {}
        self.server: Popen[bytes] | None = None
        # This port refuses connections. It replaces the default port while no server runs.
        self.closed_port = socket.socket()
        self.closed_port.bind(("127.0.0.1", 0))

    def close(self) -> None:
        self.end(signal.SIGKILL)
        self.closed_port.close()

    def start(
        self,
        arguments: list[str],
        variables: dict[str, str],
        stdin: int = DEVNULL,
        stderr: int = PIPE,
    ) -> Popen[bytes]:
        """Starts a process that inherits no setting and uses no default port."""
        closed = f"127.0.0.1:{self.closed_port.getsockname()[1]}"
        environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(self.folder),
            "TZ": "UTC",
            "NEEDLE_DATA": "data",
            "NEEDLE_CONFIG": "needle.toml",
            "NEEDLE_URL": f"http://{self.addresses.get('http', closed)}",
        }
        if self.catalog:
            environment["NEEDLE_CATALOG"] = self.catalog
            environment["NEEDLE_STORE"] = f"file://{self.folder}/store"
        if arguments[0] in ("serve", "demo"):
            environment |= dict.fromkeys(LISTENER_VARIABLES, "127.0.0.1:0")
        environment |= variables
        command = [str(self.file), *arguments]
        return Popen(
            command, cwd=self.folder, env=environment, stdin=stdin, stdout=PIPE, stderr=stderr
        )

    def serve(self, flags: list[str]) -> list[str]:
        """Starts the server, and returns the names of its listeners."""
        log = self.folder / "server.log"
        with log.open("wb") as file:
            self.server = self.start(["serve", *flags], {}, stderr=file.fileno())
        self.addresses = poll_addresses(self.server, log)
        return list(self.addresses)

    def end(self, how: signal.Signals) -> int | None:
        """Sends a signal to the server, if one runs, and returns its exit code."""
        if not self.server:
            return None
        self.server.send_signal(how)
        code = self.server.wait(DEADLINE_SECONDS)
        self.server = None
        self.addresses = {}
        return code

    def run(
        self, arguments: list[str], variables: dict[str, str], stdin: bytes = b""
    ) -> CompletedProcess[bytes]:
        """Runs a command to its end."""
        with self.start(arguments, variables, PIPE if stdin else DEVNULL) as process:
            try:
                output, errors = process.communicate(stdin or None, DEADLINE_SECONDS)
            finally:
                process.kill()
        return CompletedProcess(arguments, process.returncode, output, errors)

    def first_lines(self, arguments: list[str], variables: dict[str, str], count: int) -> bytes:
        """Returns the first lines of a command that does not end by itself."""
        with self.start(arguments, variables) as process:
            assert process.stdout
            try:
                lines = lines_in_time(process, process.stdout)
                return b"".join(line for _, line in zip(range(count), lines))
            finally:
                process.kill()

    def flags(self, *command: str) -> Iterator[tuple[str, dict[str, str]]]:
        """Yields a command and its subcommands, each with the flags and variables of its help."""
        text = self.run([*command, "--help"], {}).stdout.decode()
        found = {}
        for short, long, value in re.findall(r"(?m)^ {2,6}(?:(-\w), )?(--[\w-]+)(.{0,3}<)?", text):
            found[long] = "value" if value else "switch"
            if short:
                found[short] = long
        found |= dict.fromkeys(re.findall(r"\[env:\s+(\w+)", text), "variable")
        yield " ".join(["needle", *command]), found
        listed = text.partition("Commands:\n")[2].partition("\n\n")[0]
        for name in re.findall(r"(?m)^  (?!help\b)([a-z-]+)", listed):
            yield from self.flags(*command, name)


def lines_in_time(process: Popen[bytes], pipe: IO[bytes]) -> Iterator[bytes]:
    """Yields the lines of a pipe. Kills the process if it is silent until the deadline."""
    while True:
        timer = threading.Timer(DEADLINE_SECONDS, process.kill)
        timer.start()
        line = pipe.readline()
        timer.cancel()
        if not line:
            return
        yield line
