"""Lists the needs: the programs and rights that some machines lack, and the tests that use them."""

import functools
import os
import subprocess
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Need:
    # A shell command that succeeds where the need is met.
    probe: str
    # The Rust tests that are skipped without it, as a filterset of cargo-nextest.
    tests: str = ""
    # What to do about a need that has no package.
    remedy: str = ""
    # Its package on Debian.
    package: str = ""
    # Its component of rustup. A package of the system may belong to another version of Rust.
    component: str = ""
    # `test` for a need of all goals, or else the only one that has it.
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


def for_root(probe: str, tests: str, where: str) -> Need:
    return Need(probe, tests, f"run as root, {where}", may_lack_in_ci=True)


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

CAMPAIGN = "binary(cluster) & test(/^campaign::/)"
IN_BROWSER = """binary(e2e) & (test(/^ui::/) - test(_strict_policy) - test(_its_budget)
    | test(oidc_provider) | test(hostile_text::browser::))"""
READING_PROC = """binary(cluster) & test(/^costs::(catalog_size::a_new_shard|roles::)/)
    | binary(fault_injection) & (test(long_log::) | test(a_flood_))
    | binary(e2e) & (test(/::(otlp_(09|23_ten|27)|fault_68)_/) | test(hostile::expensive_queries_)
        | test(/^edge_cases::(a_tail_that_is_not_read|the_number_of_open_files)_/)
        | test(a_record_of_the_largest_size_)
        | test(/^query_budget::.*_(is|are)_refused_/))"""
IN_TERMINAL = """binary(e2e) & (test(/^terminal::/) | test(/^reading::a_re(cord_fits|quest_is)_/)
    | test(_in_100_columns) | test(a_folder_without_permission_))"""
ON_FUSE = """binary(fault_injection)
    & (not test(::) | test(/^errors::.*(failed_sync|interrupted_writes|stalled_disk)/))"""
ON_TMPFS = "binary(fault_injection) & test(/^errors::.*(full_disk|filled|free_inodes)/)"
AS_OTHER_USER = "test(other_users::only_root_)"
ON_PUBLIC_DATA = """package(needle-ingest) | package(needle-query) | binary(fuzz)
    | test(/^(failures_in_public_data|lost_spans|nezha|openstack|traces)::/)
    | test(_files_of_zipkin)"""

NEEDS = {
    "PostgreSQL": Need(
        any_of("postgres", "/usr/lib/postgresql/*/bin/postgres"),
        "binary(cluster)",
        package="postgresql",
    ),
    # The S3 server is a Python package.
    "venv": Need("python3 -m ensurepip --version", "binary(cluster)", package="python3-venv"),
    "PgBouncer": Need(
        any_of("pgbouncer", "/usr/sbin/pgbouncer"),
        f"{CAMPAIGN} | test(_behind_a_pooler_)",
        package="pgbouncer",
    ),
    "nginx": Need(
        any_of("nginx", "/usr/sbin/nginx"), "test(ui_works_behind_nginx)", package="nginx"
    ),
    "Chromium": Need(
        any_of('"$CHROMIUM"', *BROWSERS),
        IN_BROWSER,
        package="chromium-headless-shell" if IS_DEBIAN else "chromium",
    ),
    "less": Need(any_of("less"), "test(_through_the_pager)", package="less"),
    "curl": Need(any_of("curl"), f"{CAMPAIGN} | {AS_OTHER_USER}", package="curl"),
    "openssl": Need(
        any_of("openssl"),
        "binary(cluster) & test(/^(google::|addresses::(each_sslmode|certificates)_)/)",
        package="openssl",
    ),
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
    "FUSE": for_root(f": <>/dev/fuse; {MOUNT}", ON_FUSE, "with /dev/fuse"),
    "tmpfs": for_root(MOUNT, ON_TMPFS, "outside a container"),
    "cgroups": for_root(
        CGROUP, "binary(process_kill) - test(/^kills_lose_/)", "outside a container"
    ),
    "root": Need(
        'test "$(id -u)" = 0',
        f"{AS_OTHER_USER} | test(/^folder_owner::(all_that_root|the_next_command|a_link)_/)",
        "run as root",
        may_lack_in_ci=True,
    ),
    "systemd": Need(
        "systemd-analyze --version",
        "test(_system_calls_of_its_unit)",
        package="systemd",
        may_lack_in_ci=True,
    ),
    "git": Need(
        "test -e .git && git rev-parse HEAD",
        "test(deploy::the_version_names_)",
        "use a clone",
        may_lack_in_ci=True,
    ),
    "util-linux": Need("script --version && setpriv --version", IN_TERMINAL, "install util-linux"),
    "Linux": Need("test -e /proc/self/status", READING_PROC, "run on Linux, with /proc"),
    "public data": Need(
        'test -d "$INTEROP_DATA"', ON_PUBLIC_DATA, "set DATA to its folder", goal="interop"
    ),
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
}


def missing_for(goal: str) -> list[str]:
    """Lists the needs of a goal's Rust tests that this machine does not meet."""
    used = [name for name, need in NEEDS.items() if need.tests and need.goal in ("test", goal)]
    return [name for name in used if not is_met(name)]


def reason(need: str) -> str:
    remedy = NEEDS[need].remedy
    return f"needs {need}: {remedy}" if remedy else f"needs {need}"


@functools.cache
def is_met(need: str) -> bool:
    probe = subprocess.run(NEEDS[need].probe, shell=True, capture_output=True, check=False)
    return probe.returncode == 0


def is_required(need: str) -> bool:
    is_required_in_ci = bool(os.environ.get("CI")) and not NEEDS[need].may_lack_in_ci
    return is_required_in_ci or bool(os.environ.get("NO_SKIPS"))
