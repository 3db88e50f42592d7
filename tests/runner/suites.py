"""Selects what Cargo builds for the tests: all test programs, or the one that `IN` names.

Cargo gives a dependency the features that the selected packages ask for (Cargo book, "Feature
unification"). With `-p needle-storage` alone it would build about 70 crates again. So each suite
selects the whole workspace, or the packages that ask for the same features.
"""

import json
import subprocess
from dataclasses import dataclass
from pathlib import Path

from cargo import CARGO

PROGRAM = "needle"
# They depend on everything, and `--benches` selects only the empty library of the last one.
FEATURE_PACKAGES = [PROGRAM, "needle-fuzz", "needle-test-support", "needle-same-build"]


@dataclass(frozen=True)
class Suite:
    # The packages and targets, as arguments of Cargo.
    arguments: list[str]
    # The folders with the sources of its tests.
    folders: list[Path]


ALL = Suite(
    ["--workspace", "--tests"],
    [Path(folder) for folder in ("ingest", "query", "src", "storage", "tests", "web/src")],
)


def named(name: str) -> Suite:
    """Finds a test program such as `e2e`, or the unit tests of a crate such as `storage`."""
    suites = by_name()
    if name not in suites:
        raise SystemExit(f"unknown suite {name!r}: set IN to one of {', '.join(sorted(suites))}")
    return suites[name]


def by_name() -> dict[str, Suite]:
    listing = subprocess.check_output([*CARGO, "metadata", "--no-deps", "--format-version=1"])
    suites = {}
    for package in json.loads(listing)["packages"]:
        for target in package["targets"]:
            folders = [Path(target["src_path"]).parent]
            if target["kind"] == ["test"]:
                suites[target["name"]] = Suite(["--workspace", "--test", target["name"]], folders)
            elif target["kind"] == ["lib"] and target["test"]:
                name = package["name"].removeprefix(f"{PROGRAM}-")
                suites[name] = Suite(unit_tests_of(package["name"]), folders)
    return suites


def unit_tests_of(package: str) -> list[str]:
    if package == PROGRAM:
        return [f"--package={PROGRAM}", "--lib"]
    # `--lib` would select the library of each package. `--benches` selects only those with
    # `bench = true`, and `cargo test` builds their unit tests.
    return [*(f"--package={name}" for name in (package, *FEATURE_PACKAGES)), "--benches"]
