"""Starts the services of a compose file, as `docker compose config` resolves it."""

import json
import re
import shutil
from pathlib import Path

from backends import start_postgres
from commands import run
from installation import Installation
from machine import DEPLOY, PROGRAM, Container, Json, Machine, image_variables


def checkout(folder: Path) -> Path:
    """Copy the files without a developer's secrets. Return the folder of the compose files."""
    shutil.copytree(DEPLOY, folder / "deploy", ignore=shutil.ignore_patterns(".env", "tokens"))
    return folder / "deploy/compose"


class Project:
    """A compose file after init.sh."""

    def __init__(self, machine: Machine, file: str) -> None:
        """Generate the secrets, and resolve the file."""
        self.machine = machine
        self.folder = checkout(machine.folder)
        run("sh", self.folder / "init.sh")
        text = run("docker-compose", "--file", self.folder / file, "config", "--format=json")
        self.model = json.loads(text.replace("$$", "$"))
        self.services: dict[str, Json] = self.model["services"]

    def up(self) -> Installation:
        """Start needle and what it needs."""
        if "postgres" in self.services:
            variables = self.container("postgres").variables
            database, password = variables["POSTGRES_DB"], variables["CATALOG_PASSWORD"]
            start_postgres(self.machine, "postgres:5432", database, password)
            self.machine.start(self.container("minio"))
        nodes = [name for name, it in self.services.items() if "serve" in (it["command"] or [])]
        for name in nodes:
            node = self.container(name, PROGRAM)
            node.variables = {**image_variables(), **node.variables}
            self.machine.start(node)
        for name in nodes:
            self.machine.poll_url(f"{self.url(f'{name}:7117')}/readyz")
        published = {
            port["published"]: self.url(f"{name}:{port['target']}")
            for name in nodes
            for port in self.services[name].get("ports", [])
        }
        tokens = {path.name: path.read_text() for path in (self.folder / "tokens").iterdir()}
        query = published["7117"]
        return Installation(query, published.get("7119", query), published["4318"], tokens)

    def start_prometheus(self) -> str:
        """Start Prometheus, and return its address."""
        # This is its default address, which has to be named to be mapped.
        container = self.container("prometheus", "prometheus", "--web.listen-address=0.0.0.0:9090")
        file = container.mounts["/etc/prometheus/prometheus.yml"]
        settings = self.machine.translate(container, file.read_text())
        file.write_text(re.sub(r"_interval: \w+", "_interval: 2s", settings))
        self.machine.start(container)
        self.machine.poll_url(f"{self.url('prometheus:9090')}/-/ready")
        return self.url("prometheus:9090")

    def url(self, address: str) -> str:
        """Return the local address of a service's port."""
        return f"http://localhost:{self.machine.ports[address]}"

    def container(self, name: str, *entrypoint: str) -> Container:
        """Return a service, given the entrypoint of its image."""
        service = self.services[name]
        mounts = {it: self.machine.volume(f"tmpfs/{name}{it}") for it in ("/tmp", "/run/secrets")}
        for secret in service.get("secrets", []):
            target = mounts["/run/secrets"] / Path(secret["target"]).name
            shutil.copy(self.model["secrets"][secret["source"]]["file"], target)
        for volume in service["volumes"]:
            source, is_bind = volume["source"], volume["type"] == "bind"
            path = Path(source).resolve(strict=True) if is_bind else self.machine.volume(source)
            mounts[volume["target"]] = path
        command = [*(service["entrypoint"] or entrypoint), *(service["command"] or [])]
        return Container(name, command, service.get("environment", {}), mounts)
