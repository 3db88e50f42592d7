"""Starts an empty server, and asks it through the API and the command line."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.request import ProxyHandler, Request, build_opener

from api import Api
from commands import attempt
from json_server import Json
from processes import TIMEOUT_S
from server import serving

PROGRAM = os.environ["PROGRAM"]


class Needle(Api):
    """A running server."""

    def records(self, query: str) -> list[Json]:
        """Return the matching records."""
        records: list[Json] = self.get("search", q=query, limit="1000")["records"]
        return records

    def output(self, command: str, *arguments: str) -> str:
        """Return what a command prints. It may find nothing."""
        done = attempt(PROGRAM, command, "--url", self.url, *arguments)
        assert done.returncode in (0, 1), done.stderr
        return done.stdout

    def post(self, path: str, body: str = "") -> None:
        """Post JSON."""
        request = Request(self.url + path, body.encode(), {"Content-Type": "application/json"})
        build_opener(ProxyHandler({})).open(request, timeout=TIMEOUT_S).close()


@contextmanager
def empty_server(folder: Path, *flags: str) -> Iterator[Needle]:
    """Run a server on free ports until the block ends."""
    ports = [f"--{name}=127.0.0.1:0" for name in ("http", "otlp-http", "otlp-grpc")]
    with serving([PROGRAM], "serve", "--data", folder / "data", *ports, *flags) as server:
        yield Needle(server.url)
