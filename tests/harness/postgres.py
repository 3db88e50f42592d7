"""Runs a temporary PostgreSQL server."""

import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from commands import Argument, run

# PostgreSQL refuses to run as root.
AS_OWNER = ["runuser", "-u", "nobody", "--"] if os.geteuid() == 0 else []


@dataclass(frozen=True)
class Postgres:
    """A data folder. Its server trusts all local clients, and has its socket in that folder."""

    folder: Path
    user: str
    port: int
    database: str = "postgres"

    @property
    def url(self) -> str:
        """The address of the database, for `user`."""
        return f"postgres://{self.user}@/{self.database}?host={self.folder}&port={self.port}"

    def control(self, *arguments: str) -> None:
        """Start or stop the server."""
        log = self.folder / "start.log"
        run(*AS_OWNER, tool("pg_ctl"), "--pgdata", self.folder, "--log", log, *arguments)

    @property
    def psql(self) -> list[Argument]:
        """The command of a client."""
        return [tool("psql"), "--no-psqlrc", f"{self.url}&client_encoding=UTF8"]

    def execute(self, statements: str) -> None:
        """Run statements that must succeed."""
        run(*self.psql, "--set=ON_ERROR_STOP=1", stdin=statements)


@contextmanager
def temporary_postgres(superuser: str, settings: str = "", port: int = 5432) -> Iterator[Postgres]:
    """Run a server until the block ends. It uses TCP only if `settings` has `listen_addresses`."""
    # Another user cannot enter the folders of pytest.
    with tempfile.TemporaryDirectory() as folder:
        if AS_OWNER:
            shutil.chown(folder, "nobody")
        options = ["--auth=trust", "--no-sync", "--no-locale", "--encoding=UTF8"]
        run(*AS_OWNER, tool("initdb"), f"--username={superuser}", *options, folder)
        Path(folder, "postgresql.conf").write_text(
            f"listen_addresses = ''\nport = {port}\nunix_socket_directories = '{folder}'\n"
            f"fsync = off\ntimezone = 'UTC'\n{settings}\n"
        )
        postgres = Postgres(Path(folder), superuser, port)
        postgres.control("start")
        try:
            yield postgres
        finally:
            if (postgres.folder / "postmaster.pid").exists():
                postgres.control("--mode=immediate", "stop")


def tool(name: str) -> Path:
    """Find a program of PostgreSQL. Debian keeps them outside of the PATH."""
    initdb = shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"))
    return Path(initdb).resolve().with_name(name)
