"""Decides which tests run on this machine.

A test that cannot run everywhere has the attribute `#[ignore = "needs NAME"]`, so that a plain
`cargo test` reports it as ignored. The runner includes it where the need is met.
"""

import os
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Need:
    # A shell command that succeeds where the need is met.
    probe: str
    remedy: str
    # Whether its tests belong to `make interop`.
    interop: bool = False
    # With the variable CI, any other need that is not met is a failure.
    may_lack_in_ci: bool = False

    def is_met(self) -> bool:
        probe = subprocess.run(self.probe, shell=True, capture_output=True, check=False)
        return probe.returncode == 0


MOUNT = 'd=$(mktemp -d); trap \'rmdir "$d"\' EXIT; mount -t tmpfs probe "$d" && umount "$d"'
# The files of version 2 and version 1, as in tests/process_kill/memory_limit.rs.
CGROUP = """for f in needle-$$/memory.max memory/needle-$$/memory.limit_in_bytes; do
    f=/sys/fs/cgroup/$f; mkdir "${f%/*}" || continue
    test -e "$f" && found=1; rmdir "${f%/*}"
done; test -n "$found"
"""

NEEDS = {
    "FUSE": Need(f": <>/dev/fuse; {MOUNT}", "run as root, with /dev/fuse", may_lack_in_ci=True),
    "tmpfs": Need(MOUNT, "run as root, outside a container", may_lack_in_ci=True),
    "cgroups": Need(CGROUP, "run as root, outside a container", may_lack_in_ci=True),
    "systemd": Need("systemd-analyze --version", "install systemd", may_lack_in_ci=True),
    "git": Need("test -e .git && git rev-parse HEAD", "use a clone", may_lack_in_ci=True),
    "util-linux": Need("script --version && setpriv --version", "install util-linux"),
    # tests/tools.sh installs them.
    "outside clients": Need("true", "", interop=True),
    "object stores": Need("true", "", interop=True),
    "public data": Need('test -d "$INTEROP_DATA"', "set DATA to its folder", interop=True),
}

ATTRIBUTE = re.compile(r'^ *#\[ignore = "needs ([^"]+)"\].*?fn (\w+)', re.MULTILINE | re.DOTALL)


@dataclass
class Selection:
    # For the test programs. cargo-nextest accepts the same ones.
    arguments: list[str]
    # The names of the tests that do not run, by reason.
    skipped: dict[str, list[str]]


def select(interop: bool) -> Selection:
    selection = Selection(["--ignored" if interop else "--include-ignored"], {})
    for name, tests in sorted(tests_by_need().items()):
        need = NEEDS.get(name)
        if need is None:
            raise SystemExit(f"{tests[0]} needs {name!r}: add it to tests/runner/needs.py")
        if need.interop == interop:
            if need.is_met():
                continue
            if os.environ.get("CI") and not need.may_lack_in_ci:
                raise SystemExit(f"{len(tests)} tests need {name}: {need.remedy}")
            selection.skipped[f"needs {name}: {need.remedy}"] = tests
        elif need.interop:
            selection.skipped[f"needs {name}: run `make interop`"] = tests
        selection.arguments += [word for test in tests for word in ("--skip", test)]
    return selection


def tests_by_need() -> dict[str, list[str]]:
    tests: dict[str, list[str]] = {}
    for folder in ("ingest", "query", "src", "storage", "tests", "web/src"):
        for path in sorted(Path(folder).rglob("*.rs")):
            for need, test in ATTRIBUTE.findall(path.read_text(encoding="utf-8")):
                tests.setdefault(need, []).append(test)
    return tests
