"""Prints the times of a run, what it has skipped, and the command that installs the rest."""

import sys
from collections import defaultdict
from dataclasses import dataclass, field

import needs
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

    def skip(self, reason: str, names: list[str]) -> None:
        if names:
            self.skipped.setdefault(reason, []).extend(names)

    def lack(self, need: str, names: list[str]) -> None:
        """Notes that tests or steps do not run, because a need is not met."""
        if names:
            self.skip(needs.reason(need), names)
            self.require(need)

    def require(self, need: str) -> None:
        """Notes a missing need, and exits if no test may be skipped for it."""
        self.missing.add(need)
        if needs.is_required(need):
            sys.exit(f"\nerror: with CI or NO_SKIPS set, the tests need {need}")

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
        sums: dict[str, float] = defaultdict(float)
        for test, seconds in self.test_seconds.items():
            sums[suite_name(test)] += seconds
        return sums


def suite_name(test: str) -> str:
    return test.split()[0].split("::")[-1].removeprefix("needle-")


def summary(names: list[str]) -> str:
    """Names steps and a single test. It only counts several tests."""
    steps = [name for name in names if not name.startswith("needle")]
    tests = [name for name in names if name.startswith("needle")]
    if len(tests) <= 1:
        return ", ".join(names)
    suites = sorted({suite_name(test) for test in tests})
    place = " and ".join(suites) if len(suites) <= 2 else f"{len(suites)} suites"
    return ", ".join([*steps, f"{len(tests)} tests of {place}"])


def longest_first(seconds: dict[str, float]) -> list[tuple[str, float]]:
    return sorted(seconds.items(), key=lambda item: -item[1])


def show_times(title: str, seconds: dict[str, float]) -> None:
    print(f"\n{title}", *(f"{spent:8.1f} s  {name}" for name, spent in seconds.items()), sep="\n")
