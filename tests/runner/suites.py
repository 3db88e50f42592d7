"""Selects what Cargo builds for the tests: all test programs, or the one that `IN` names.

Cargo gives a dependency the features that the selected packages ask for (Cargo book, "Feature
unification"). With `-p needle-storage` alone it would build about 70 crates again. So each suite
selects the whole workspace, or the packages that ask for the same features.
"""

import json
import os
import subprocess

from cargo import CARGO

PROGRAM = "needle"
# They depend on everything, and `--benches` selects only the empty library of the last one.
FEATURE_PACKAGES = [PROGRAM, "needle-fuzz", "needle-test-support", "needle-same-build"]
ALL = ["--workspace", "--tests"]


def named(name: str) -> list[str]:
    """Returns Cargo's arguments for a test program such as `e2e`, or a crate such as `storage`."""
    listing = subprocess.check_output([*CARGO, "metadata", "--no-deps", "--format-version=1"])
    suites = {}
    for package in json.loads(listing)["packages"]:
        for target in package["targets"]:
            if target["kind"] == ["test"]:
                suites[target["name"]] = ["--workspace", "--test", target["name"]]
            elif target["kind"] == ["lib"] and target["test"]:
                suites[package["name"].removeprefix(f"{PROGRAM}-")] = unit_tests_of(package["name"])
    if name not in suites:
        raise SystemExit(f"unknown suite {name!r}: set IN to one of {', '.join(sorted(suites))}")
    return [*suites[name], "--release"] if os.environ.get("PROFILE") == "release" else suites[name]


def unit_tests_of(package: str) -> list[str]:
    if package == PROGRAM:
        return [f"--package={PROGRAM}", "--lib"]
    # `--lib` would select the library of each package. `--benches` selects only those with
    # `bench = true`, and `cargo test` builds their unit tests.
    return [*(f"--package={name}" for name in (package, *FEATURE_PACKAGES)), "--benches"]
