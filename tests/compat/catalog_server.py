"""Runs a temporary PostgreSQL server that listens only on a Unix socket."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any


def tool(name: str) -> str:
    """Finds a program of PostgreSQL. Debian keeps them outside of the PATH."""
    versions = sorted(Path("/usr/lib/postgresql").glob(f"*/bin/{name}"))
    return str(versions[-1]) if versions else name


@contextmanager
def empty_catalog() -> Iterator[str]:
    """Yields the address of an empty database."""
    with tempfile.TemporaryDirectory() as folder:
        # Without a locale, its messages are English.
        options: dict[str, Any] = {"cwd": folder, "env": {"PATH": os.environ["PATH"]}}
        # PostgreSQL refuses to run as root.
        if os.getuid() == 0:
            shutil.chown(folder, "postgres")
            options["user"] = "postgres"
        create = [tool("initdb"), "-A", "trust", "-U", "needle", "-E", "UTF8", "--no-sync", "data"]
        subprocess.run(create, check=True, stdout=subprocess.DEVNULL, **options)
        serve = [tool("postgres"), "-D", "data", "-F", "-h", "", "-k", folder, "-c", "timezone=UTC"]
        with subprocess.Popen(serve, stderr=subprocess.PIPE, text=True, **options) as server:
            try:
                assert server.stderr
                if not any("ready to accept connections" in line for line in server.stderr):
                    raise RuntimeError("PostgreSQL did not start")
                # An unread pipe would block the server.
                server.stderr.close()
                yield f"postgres://needle@/postgres?host={folder}&port=5432"
            finally:
                server.send_signal(signal.SIGQUIT)


def load(catalog: str, dump_file: Path) -> None:
    command = [tool("psql"), catalog, "-Xq", "-v", "ON_ERROR_STOP=1", "-f", str(dump_file)]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def dump(catalog: str) -> str:
    """Returns the statements that fill a database, without comments and commands of psql."""
    text = subprocess.check_output([tool("pg_dump"), "--inserts", "--no-owner", catalog], text=True)
    lines = text.splitlines(keepends=True)
    return "".join(line for line in lines if not line.startswith(("--", "\\", "\n")))
