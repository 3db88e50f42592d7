"""Prints the times of a run, what it has skipped, and the command that installs the rest."""

from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path

import rust_sources
import system_packages

SLOWEST_TESTS = 20


@dataclass
class Report:
    step_seconds: dict[str, float] = field(default_factory=dict)
    # By the names of cargo-nextest, as in `needle::e2e search::words`.
    test_seconds: dict[str, float] = field(default_factory=dict)
    # The names of steps and the full names of tests, by reason.
    skipped: dict[str, list[str]] = field(default_factory=dict)
    # The needs that they lack.
    missing: set[str] = field(default_factory=set)

    def show(self) -> None:
        if self.test_seconds:
            show_times("Slowest tests", dict(longest_first(self.test_seconds)[:SLOWEST_TESTS]))
            show_times("Suites (sum of their tests)", dict(longest_first(self.suite_seconds())))
        if self.step_seconds:
            show_times("Steps", {**self.step_seconds, "total": sum(self.step_seconds.values())})

        if self.skipped:
            print("\nSkipped")
        for reason, names in sorted(self.skipped.items()):
            print(f"  {summary(names)} ({reason})")
        print(system_packages.advice(self.missing), end="")

    def suite_seconds(self) -> dict[str, float]:
        """Sums the times of the tests by test program. Those with a browser count apart."""
        e2e = rust_sources.tests_below(Path("tests/e2e"))
        in_browser = {test.full_name() for test in e2e if "Chromium" in test.needs}
        sums: dict[str, float] = defaultdict(float)
        for test, seconds in self.test_seconds.items():
            program, _, name = test.partition(" ")
            suite = program.split("::")[-1].removeprefix("needle-")
            sums["e2e in a browser" if f"{suite}::{name}" in in_browser else suite] += seconds
        return sums


def summary(names: list[str]) -> str:
    """Names steps and a single test. It only counts several tests."""
    steps = [name for name in names if "::" not in name]
    tests = [name for name in names if "::" in name]
    if len(tests) <= 1:
        return ", ".join(names)
    suites = sorted({test.split("::")[0] for test in tests})
    place = " and ".join(suites) if len(suites) <= 2 else f"{len(suites)} suites"
    return ", ".join([*steps, f"{len(tests)} tests of {place}"])


def longest_first(seconds: dict[str, float]) -> list[tuple[str, float]]:
    return sorted(seconds.items(), key=lambda item: -item[1])


def show_times(title: str, seconds: dict[str, float]) -> None:
    print(f"\n{title}", *(f"{spent:8.1f} s  {name}" for name, spent in seconds.items()), sep="\n")
