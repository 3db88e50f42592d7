"""Decides which tests a goal of make runs on this machine.

A need is a program or a right that some machines lack. rust_sources.py finds those of each test.
A test belongs to one goal: `test`, unless one of its needs names another. That goal runs it where
its needs are met.
"""

import functools
import os
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from rust_sources import Test, tests_below


@dataclass(frozen=True)
class Need:
    # A shell command that succeeds where the need is met.
    probe: str = "true"
    # What to do about a need that has no package.
    remedy: str = ""
    # Its package on Debian.
    package: str = ""
    # Its component of rustup. A package of the system may belong to another version of Rust.
    component: str = ""
    # The goal of make that runs its tests.
    goal: str = "test"
    # With the variable CI, any other need that is not met is a failure.
    may_lack_in_ci: bool = False
    # Nothing is skipped without it.
    only_saves_time: bool = False

    def is_installed_by_root(self) -> bool:
        return bool(self.package) and not self.may_lack_in_ci


def any_of(*programs: str) -> str:
    """Returns a probe for programs, each a name on the PATH or a pattern of paths."""
    found = 'test -x "$(command -v "$p")"'
    return f"for p in {' '.join(programs)}; do {found} && exit; done"


def for_interop(probe: str, package: str) -> Need:
    return Need(probe, package=package, goal="interop")


def go_library(repository: str) -> Need:
    """Returns the need for Debian's sources of a repository on GitHub."""
    package = f"golang-github-{repository.lower().replace('/', '-')}-dev"
    return for_interop(f"test -d /usr/share/gocode/src/github.com/{repository}", package)


MOUNT = 'd=$(mktemp -d); trap \'rmdir "$d"\' EXIT; mount -t tmpfs probe "$d" && umount "$d"'
# The files of version 2 and version 1, as in tests/support/memory_limit.rs.
CGROUP = """for f in needle-$$/memory.max memory/needle-$$/memory.limit_in_bytes; do
    f=/sys/fs/cgroup/$f; mkdir "${f%/*}" || continue
    test -e "$f" && found=1; rmdir "${f%/*}"
done; test -n "$found"
"""
# As in web/ui/e2e/browser.mjs, which prefers the headless shell.
HEADLESS_SHELL = "/usr/bin/chromium-headless-shell"
BROWSERS = [
    HEADLESS_SHELL,
    "/usr/bin/chromium",
    "/usr/bin/chromium-browser",
    "/usr/bin/google-chrome",
]
OS_RELEASE = Path("/etc/os-release")
IS_DEBIAN = OS_RELEASE.exists() and b"ID=debian" in OS_RELEASE.read_bytes().splitlines()

NEEDS = {
    "PostgreSQL": Need(
        any_of("postgres", "/usr/lib/postgresql/*/bin/postgres"), package="postgresql"
    ),
    "PgBouncer": Need(any_of("pgbouncer", "/usr/sbin/pgbouncer"), package="pgbouncer"),
    "nginx": Need(any_of("nginx", "/usr/sbin/nginx"), package="nginx"),
    "Chromium": Need(
        any_of('"$CHROMIUM"', *BROWSERS),
        package="chromium-headless-shell" if IS_DEBIAN else "chromium",
    ),
    "less": Need(any_of("less"), package="less"),
    "curl": Need(any_of("curl"), package="curl"),
    "openssl": Need(any_of("openssl"), package="openssl"),
    "venv": Need("python3 -m ensurepip --version", package="python3-venv"),
    "Clippy": Need("clippy-driver --version", component="clippy"),
    "rustfmt": Need("${CARGO:-cargo} fmt --version", component="rustfmt"),
    "headless shell": Need(
        any_of(HEADLESS_SHELL) if IS_DEBIAN else "true",
        package="chromium-headless-shell",
        only_saves_time=True,
    ),
    # With these two, the build links the OpenSSL of the system.
    "libssl": Need("pkg-config --exists openssl", package="libssl-dev", only_saves_time=True),
    "pkg-config": Need(any_of("pkg-config"), package="pkg-config", only_saves_time=True),
    "FUSE": Need(f": <>/dev/fuse; {MOUNT}", "run as root, with /dev/fuse", may_lack_in_ci=True),
    "tmpfs": Need(MOUNT, "run as root, outside a container", may_lack_in_ci=True),
    "cgroups": Need(CGROUP, "run as root, outside a container", may_lack_in_ci=True),
    "root": Need('test "$(id -u)" = 0', "run as root", may_lack_in_ci=True),
    "systemd": Need("systemd-analyze --version", package="systemd", may_lack_in_ci=True),
    "git": Need("test -e .git && git rev-parse HEAD", "use a clone", may_lack_in_ci=True),
    "util-linux": Need("script --version && setpriv --version", "install util-linux"),
    "Linux": Need("test -e /proc/self/status", "run on Linux, with /proc"),
    # `make interop` does not start without these.
    "Java": for_interop(any_of("javac"), "default-jdk-headless"),
    "logback": for_interop("ls /usr/share/java/logback-classic.jar", "liblogback-java"),
    "rsyslog": for_interop(any_of("/usr/sbin/rsyslogd"), "rsyslog"),
    "TLS for rsyslog": for_interop("ls /usr/lib/*/rsyslog/lmnsd_gtls.so", "rsyslog-gnutls"),
    "journal upload": for_interop(
        any_of("/lib/systemd/systemd-journal-upload"), "systemd-journal-remote"
    ),
    "Alertmanager": for_interop(any_of("prometheus-alertmanager"), "prometheus-alertmanager"),
    "promtool": for_interop(any_of("promtool"), "prometheus"),
    "Redis": for_interop(any_of("redis-server"), "redis-server"),
    "Firefox": for_interop(any_of("firefox-esr"), "firefox-esr"),
    "WebKit": for_interop(any_of("WebKitWebDriver"), "webkit2gtk-driver"),
    "Xvfb": for_interop(any_of("xvfb-run"), "xvfb"),
    "xauth": for_interop(any_of("xauth"), "xauth"),
    "Go": for_interop(any_of("go"), "golang-go"),
    "Docker's sources": go_library("docker/docker"),
    "FIFOs for Go": go_library("containerd/fifo"),
    "Fluentd for Go": go_library("fluent/fluent-logger-golang"),
    "GELF for Go": go_library("Graylog2/go-gelf"),
    "syslog for Go": go_library("RackSec/srslog"),
    "UUIDs for Go": go_library("google/uuid"),
    "Podman": for_interop(any_of("podman"), "podman"),
    "crun": for_interop(any_of("crun"), "crun"),
    "catatonit": for_interop(any_of("catatonit"), "catatonit"),
    "netavark": for_interop(any_of("/usr/lib/podman/netavark"), "netavark"),
    "DNS for Podman": for_interop(any_of("/usr/lib/podman/aardvark-dns"), "aardvark-dns"),
    "iptables": for_interop(any_of("/usr/sbin/iptables"), "iptables"),
    "ip": for_interop(any_of("ip", "/sbin/ip"), "iproute2"),
    "debootstrap": for_interop(any_of("/usr/sbin/debootstrap"), "debootstrap"),
    "nspawn": for_interop(any_of("systemd-nspawn"), "systemd-container"),
    # `make interop IN=cross` does not start without these.
    "qemu": Need(any_of("qemu-aarch64"), package="qemu-user", goal="cross"),
    "glibc for Arm": Need(
        "ls /usr/aarch64-linux-gnu/lib/libc.so.6", package="libc6-arm64-cross", goal="cross"
    ),
    # tests/tools.sh installs them.
    "outside clients": Need(goal="interop"),
    "object stores": Need(goal="interop"),
    "public data": Need('test -d "$INTEROP_DATA"', "set DATA to its folder", goal="interop"),
    "a released program": Need(goal="upgrade"),
    "soak": Need(goal="soak"),
}


@dataclass
class Selection:
    # For the test programs. cargo-nextest accepts the same ones.
    arguments: list[str]
    # The names of the tests and steps that do not run, by reason.
    skipped: dict[str, list[str]] = field(default_factory=dict)
    # The needs that they lack.
    missing: set[str] = field(default_factory=set)

    def report_missing(self, name: str, missing: list[str]) -> None:
        """Notes that a test or a step lacks some needs."""
        remedy = NEEDS[missing[0]].remedy
        reason = f"needs {missing[0]}: {remedy}" if remedy else f"needs {missing[0]}"
        self.skipped.setdefault(reason, []).append(name)
        self.missing.update(missing)


def select(goal: str, folders: list[Path], only: Sequence[str] = ()) -> Selection:
    """Selects the tests of a goal among those in some folders.

    `only` limits the report to the names with one of its texts, unless a need is required.
    """
    selection = Selection(["--include-ignored" if goal == "test" else "--ignored"])
    for test in marked_tests(folders):
        name = test.full_name()
        is_wanted = not only or any(text in name for text in only)
        if goal_of(test) != goal:
            # Only `make test` lists the tests of the other goals.
            if goal == "test" and is_wanted:
                selection.skipped.setdefault(f"run `make {goal_of(test)}`", []).append(name)
        elif missing := [need for need in test.needs if not is_met(need)]:
            if is_wanted or any(is_required(need) for need in missing):
                selection.report_missing(name, missing)
        else:
            continue
        selection.arguments += ["--skip", test.name]
    return selection


def goal_of(test: Test) -> str:
    goals = (NEEDS[need].goal for need in test.needs)
    return next((goal for goal in goals if goal != "test"), "test")


@functools.cache
def is_met(need: str) -> bool:
    probe = subprocess.run(NEEDS[need].probe, shell=True, capture_output=True, check=False)
    return probe.returncode == 0


def is_required(need: str) -> bool:
    is_required_in_ci = bool(os.environ.get("CI")) and not NEEDS[need].may_lack_in_ci
    return is_required_in_ci or bool(os.environ.get("NO_SKIPS"))


def marked_tests(folders: list[Path]) -> list[Test]:
    """Finds the tests that have needs, and fails if no goal would run some test."""
    tests = [test for folder in folders for test in tests_below(folder)]
    marked = [test for test in tests if test.needs]
    for test in marked:
        if unknown := [need for need in test.needs if need not in NEEDS]:
            raise SystemExit(f"{test.name} needs {unknown[0]!r}: add it to tests/runner/needs.py")
        # `--skip` leaves out each test whose name contains the text.
        for other in tests:
            if test.name in other.name and test.needs != other.needs:
                raise SystemExit(f"skipping {test.name} would skip {other.name}: rename one")
    return marked
