"""Decides which tests a goal of make runs on this machine.

A test that cannot run everywhere has the attribute `#[ignore = "needs NAME"]`, or "needs NAME and
NAME", so that a plain `cargo test` reports it as ignored. Each test belongs to one goal: `test`,
unless one of its needs names another. That goal runs it where its needs are met.
"""

import functools
import os
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Need:
    # A shell command that succeeds where the need is met.
    probe: str = "true"
    remedy: str = ""
    # The goal of make that runs its tests.
    goal: str = "test"
    # With the variable CI, any other need that is not met is a failure.
    may_lack_in_ci: bool = False


MOUNT = 'd=$(mktemp -d); trap \'rmdir "$d"\' EXIT; mount -t tmpfs probe "$d" && umount "$d"'
# The files of version 2 and version 1, as in tests/support/memory_limit.rs.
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
    "Linux": Need("test -e /proc/self/status", "run on Linux, with /proc"),
    # tests/tools.sh installs them.
    "outside clients": Need(goal="interop"),
    "object stores": Need(goal="interop"),
    "public data": Need('test -d "$INTEROP_DATA"', "set DATA to its folder", goal="interop"),
    "a released program": Need(goal="upgrade"),
    "soak": Need(goal="soak"),
}

# The attributes of a function, and its name.
FUNCTION = re.compile(r"((?:^ *(?:#\[|//).*\n)+) *(?:async )?fn (\w+)", re.MULTILINE)
IS_TEST = re.compile(r"^ *#\[(?:tokio::)?test\b", re.MULTILINE)
MARK = re.compile(r'^ *#\[ignore = "needs ([^"]+)"\]', re.MULTILINE)


@dataclass(frozen=True)
class Test:
    name: str
    needs: tuple[str, ...]

    def goal(self) -> str:
        goals = (NEEDS[need].goal for need in self.needs)
        return next((goal for goal in goals if goal != "test"), "test")


@dataclass
class Selection:
    # For the test programs. cargo-nextest accepts the same ones.
    arguments: list[str]
    # The names of the tests that do not run, by reason.
    skipped: dict[str, list[str]]


def select(goal: str, folders: list[Path]) -> Selection:
    """Selects the tests of a goal among those in some folders."""
    selection = Selection(["--include-ignored" if goal == "test" else "--ignored"], {})
    for test in marked_tests(folders):
        if test.goal() != goal:
            # Only `make test` lists the tests of the other goals.
            reason = f"run `make {test.goal()}`" if goal == "test" else ""
        elif missing := [need for need in test.needs if not is_met(need)]:
            reason = f"needs {missing[0]}: {NEEDS[missing[0]].remedy}"
            if any(is_required(need) for need in missing):
                raise SystemExit(f"{test.name} {reason}")
        else:
            continue
        selection.arguments += ["--skip", test.name]
        if reason:
            selection.skipped.setdefault(reason, []).append(test.name)
    return selection


@functools.cache
def is_met(need: str) -> bool:
    probe = subprocess.run(NEEDS[need].probe, shell=True, capture_output=True, check=False)
    return probe.returncode == 0


def is_required(need: str) -> bool:
    is_required_in_ci = bool(os.environ.get("CI")) and not NEEDS[need].may_lack_in_ci
    return is_required_in_ci or bool(os.environ.get("NO_SKIPS"))


def marked_tests(folders: list[Path]) -> list[Test]:
    """Finds the tests that have needs, and fails if no goal would run some test."""
    paths = (path for folder in folders for path in sorted(folder.rglob("*.rs")))
    tests = [test for path in paths for test in tests_in(path.read_text(encoding="utf-8"))]
    marked = [test for test in tests if test.needs]
    for test in marked:
        if unknown := [need for need in test.needs if need not in NEEDS]:
            raise SystemExit(f"{test.name} needs {unknown[0]!r}: add it to tests/runner/needs.py")
        # `--skip` leaves out each test whose name contains the text.
        for other in tests:
            if test.name in other.name and test.needs != other.needs:
                raise SystemExit(f"skipping {test.name} would skip {other.name}: rename one")
    return marked


def tests_in(source: str) -> list[Test]:
    tests = []
    for attributes, name in FUNCTION.findall(source):
        if mark := MARK.search(attributes):
            tests.append(Test(name, tuple(mark[1].split(" and "))))
        elif IS_TEST.search(attributes):
            tests.append(Test(name, ()))
    return tests
