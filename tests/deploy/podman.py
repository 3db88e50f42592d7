"""Builds the images of the tests from local files, and removes what a test has started."""

import os
import shutil
from pathlib import Path

from commands import Argument, attempt, run
from machine import DEPLOY, TOOLS, Machine

BASE = "debian:bookworm-slim"

# The images of other makers cannot be pulled. These have their users, folders and commands, with
# the real programs of Debian 12 and conda-forge.
POSTGRES = """FROM debian-services
ENV PATH=/usr/lib/postgresql/15/bin:/usr/bin PGDATA=/var/lib/postgresql/data
RUN install -d -o postgres -g postgres -m 700 $PGDATA
COPY postgres.sh /
CMD ["sh", "/postgres.sh"]
"""
PROMETHEUS = f"""FROM {BASE}
COPY prometheus /bin/
RUN install -d -o nobody /prometheus
WORKDIR /prometheus
USER nobody
ENTRYPOINT ["/bin/prometheus"]
"""
# Neither has Grafana. This image keeps the variables that Grafana would get.
GRAFANA = """FROM debian-services
RUN printf '#!/bin/sh\\nenv >/tmp/env; trap exit TERM; sleep infinity & wait' >/run.sh \\
    && chmod +x /run.sh
USER 472
"""


def start_engine(machine: Machine) -> None:
    """Import the base systems into an empty storage, and serve Docker's API for Compose."""
    storage = Path(os.environ["HOME"], "containers")
    storage.mkdir()
    run("mount", "--bind", "--mkdir", storage, "/var/lib/containers")
    for folder, name in [("debian-slim", BASE), ("debian-services", "debian-services")]:
        pipe = 'tar -C "$0" -c . | podman import --change "ENV=PATH=$2" - "$1"'
        run("sh", "-ec", pipe, TOOLS / folder, name, "/usr/sbin:/usr/bin:/sbin:/bin")
    machine.spawn("podman", "podman", "system", "service", "--time=0", os.environ["DOCKER_HOST"])


def build_needle(deploy: Path, program: Argument, context: Path, *names: str) -> None:
    """Build the last stage of a Dockerfile of needle around a built program."""
    run("sh", deploy / "install.sh", program, context / "out/usr")
    # The Dockerfile of 0.2.0 copies this folder too.
    (context / "out/data").mkdir()
    _build(context, _last_stage(deploy / "Dockerfile", "out /out"), *names)


def build_neighbours(context: Path) -> None:
    """Build the other images of the compose files."""
    shutil.copy(Path(__file__).with_name("postgres.sh"), context)
    shutil.copy(TOOLS / "grafana/bin/prometheus", context)
    shutil.copy(str(shutil.which("minio")), context)
    minio = _last_stage(DEPLOY / "compose/minio/Dockerfile", "minio /go/bin/minio")
    _build(context, minio, "needle-cluster-minio")
    _build(context, POSTGRES, "postgres:17")
    _build(context, PROMETHEUS, "prom/prometheus:v3.5.0")
    _build(context, GRAFANA, "grafana/grafana:12.4.4")


def remove_all() -> None:
    """Print the logs of all containers, and remove them with their pods, volumes and networks."""
    for name in run("podman", "ps", "--all", "--format={{.Names}}").split():
        log = attempt("podman", "logs", "--tail=30", name)
        print(f"--- {name}\n{log.stdout}{log.stderr}")
    for kind in ("pod", "container"):
        run("podman", kind, "rm", "--all", "--force", "--time=0")
    for kind in ("volume", "network"):
        run("podman", kind, "prune", "--force")


def keep_gateway_address(network: str) -> None:
    """Keep the present hardware address of a network's bridge when containers come and go.

    Linux gives a bridge the lowest address of its ports, unless one was set. After a change, a
    container cannot reach the host until its ARP entry expires. Debian 12's netavark sets none
    (containers/netavark, pull request 833).
    """
    bridge = run("podman", "network", "inspect", "--format={{.NetworkInterface}}", network).strip()
    address = Path("/sys/class/net", bridge, "address").read_text().strip()
    run("ip", "link", "set", "dev", bridge, "address", address)


def inspect(container: str, field: str) -> str:
    """Return one field of a container, such as `.State.ExitCode`."""
    return run("podman", "container", "inspect", f"--format={{{{{field}}}}}", container).strip()


def _last_stage(dockerfile: Path, copied: str) -> str:
    """Put local files in place of the stages that compile."""
    last = dockerfile.read_text().rsplit("\nFROM ", 1)[1]
    return f"FROM scratch AS program\nCOPY {copied}\nFROM {last}"


def _build(context: Path, dockerfile: str, *names: str) -> None:
    # The format of OCI has no HEALTHCHECK.
    flags = ["--pull-never", "--network=none", "--format=docker", "--layers=false", "--file=-"]
    run("podman", "build", *flags, *(f"--tag={it}" for it in names), context, stdin=dockerfile)
