"""Runs the steps of `make lint`, `make test`, `make soak` or `make interop`.

At the end it prints the times of the tests and steps, and what it has skipped.
"""

import argparse
import os
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import cargo
import needs
import suites
from report import Report

# What `make interop` runs after the Rust tests. `cross` runs only if `IN` names it.
OUTSIDE_SUITES = ["readers", "loggers", "senders", "real_app", "browsers", "packages", "deploy"]
# The profiles of .config/nextest.toml that a goal runs, and their values of `--run-ignored`.
PROFILES = {
    "test": {"default": "default"},
    "soak": {"campaigns": "default", "soak": "only"},
    "interop": {"interop": "only"},
}


@dataclass
class Step:
    name: str
    run: Callable[[], object]
    # The step is skipped where this need is not met.
    need: str = ""


def command(name: str, *words: str, need: str = "") -> Step:
    def run() -> None:
        if code := subprocess.call(words):
            raise cargo.StepError(f"`{' '.join(words)}` exited with {code}")

    return Step(name, run, need)


@dataclass
class Plan:
    """Lists the steps of a goal, or of the suite that `IN` names."""

    goal: str
    suite: str
    only: list[str]
    report: Report

    def steps(self) -> list[Step]:
        if (self.goal, self.suite) == ("interop", "cross"):
            return [self.tools("cross"), self.outside("cross")]
        if self.goal == "interop" and self.suite in OUTSIDE_SUITES:
            return [self.tools("interop"), self.outside(self.suite)]
        if (self.goal, self.suite) == ("soak", "libfuzzer"):
            return [command("libFuzzer", "sh", "tests/fuzz/run.sh")]
        if (self.goal, self.suite) == ("test", "ui"):
            return [self.tools("lint"), ui("check"), ui("test"), ui("build")]

        tools = self.tools("test" if self.goal == "soak" else self.goal)
        if (self.goal, self.suite) == ("soak", "production"):
            return [tools, *self.production()]
        if (self.goal, self.suite) == ("soak", "upgrade"):
            return [tools, *self.upgrade()]
        if self.suite or self.only:
            targets = suites.named(self.suite) if self.suite else suites.ALL
            return [tools, build("Rust tests", targets), self.rust_tests(targets)]
        return [tools, *self.whole_goal()]

    def whole_goal(self) -> list[Step]:
        build_all = Step("Rust build and Clippy", lambda: cargo.build_with_demo(suites.ALL))
        tests = self.rust_tests(suites.ALL)
        if self.goal == "soak":
            return [build_all, tests, *self.benchmarks(), *self.production()]
        if self.goal == "interop":
            kafka = command("Kafka with our OpenSSL", "make", "test", "IN=e2e", "ONLY=kafka_access")
            return [build_all, tests, kafka, *map(self.outside, OUTSIDE_SUITES)]

        lint = [
            command("Rust format", *cargo.CARGO, "fmt", "--all", "--check", need="rustfmt"),
            command("Python types and lints", "sh", "tests/lint-python.sh", need="venv"),
            ui("check"),
            command("license notices", "python3", "deploy/licenses/generate.py", "--check"),
            build_all,
        ]
        if self.goal == "lint":
            return lint
        # In CI, a missing need fails the run before the build.
        for need in needs.missing_for("test"):
            self.report.require(need)
        return [
            *lint,
            command("tests of the runner", "python3", "tests/runner/test_needs.py"),
            ui("test"),
            command("Rust doc tests", *cargo.CARGO, "test", "--workspace", "--locked", "--doc"),
            tests,
        ]

    def tools(self, goal: str) -> Step:
        return command("tools", "sh", "tests/tools.sh", goal)

    def outside(self, suite: str) -> Step:
        need = "cgroups" if suite == "deploy" else ""
        keywords = [word for text in self.only for word in ("-k", text)]
        return command(suite, "sh", "tests/interop.sh", suite, *keywords, need=need)

    def rust_tests(self, targets: list[str]) -> Step:
        def run() -> None:
            if self.goal == "test":
                ignored = cargo.list_tests([*targets, "--run-ignored=only", *self.only])
                self.report.skip("run `make soak` or `make interop`", ignored)
            runs = [
                self.runnable([*targets, f"--profile={profile}", f"--run-ignored={ignored}"])
                for profile, ignored in PROFILES[self.goal].items()
            ]
            cargo.test(runs, self.report.test_seconds)

        return Step("Rust tests", run)

    def runnable(self, selection: list[str]) -> list[str]:
        """Narrows a selection to the tests whose needs are met, and reports the others."""
        selection = [*selection, *self.only]
        runnable = "all()"
        for need in needs.missing_for(self.goal):
            tests = needs.NEEDS[need].tests
            lacking = cargo.list_tests([*selection, f"--filterset=({runnable}) & ({tests})"])
            self.report.lack(need, lacking)
            runnable += f" - ({tests})"
        return [*selection, f"--filterset={runnable}"]

    def benchmarks(self) -> list[Step]:
        """Builds and tests the benchmarks, which `make test` leaves out."""
        targets = suites.named("bench_selftest")
        runs = [[*targets, "--profile=soak", "--run-ignored=all"]]
        return [
            build("benchmarks", [*targets, "--bench", "figures"]),
            Step("tests of the benchmarks", lambda: cargo.test(runs, self.report.test_seconds)),
        ]

    def production(self) -> list[Step]:
        """Runs a release build, or `PROGRAM`, for `MINUTES` as in production."""
        targets = suites.named("production")

        def run() -> None:
            arguments = [*targets, "--profile=soak", *self.only]
            if os.environ.get("MINUTES") != "0":
                if not needs.is_met("cgroups"):
                    raise cargo.StepError(f"{needs.reason('cgroups')}, or skip it with MINUTES=0")
                program = os.environ.get("PROGRAM") or cargo.build_release()
                os.environ["PROGRAM"] = str(Path(program).resolve())
                arguments += ["--run-ignored=all", "--no-capture"]
            cargo.test([arguments], self.report.test_seconds)

        return [build("production run", targets), Step("production run", run)]

    def upgrade(self) -> list[Step]:
        """Replaces the nodes of the program `OLD` with those of `PROGRAM`, or of this build."""
        if program := os.environ.get("PROGRAM"):
            os.environ["TEST_PROGRAM"] = str(Path(program).resolve())
        targets = suites.named("cluster")
        runs = [[*targets, "--run-ignored=only", "--no-capture", "upgrade::"]]
        run = Step("upgrade", lambda: cargo.test(runs, self.report.test_seconds), "PostgreSQL")
        return [build("upgrade", targets), run]


def build(what: str, targets: list[str]) -> Step:
    return Step(f"build of the {what}", lambda: cargo.build(targets))


def ui(script: str) -> Step:
    return command(f"UI {script}", "npm", "--prefix", "web/ui", "run", script)


def run_steps(plan: Plan, report: Report) -> None:
    if not needs.is_met("Clippy"):
        report.lack("Clippy", ["Rust lints"])
    possible = []
    for step in plan.steps():
        if step.need and not needs.is_met(step.need):
            report.lack(step.need, [step.name])
        else:
            possible.append(step)

    for step in possible:
        print(f"\n== {step.name}")
        start = time.monotonic()
        try:
            step.run()
        except cargo.StepError as error:
            # The tables of tests would push the reason out of the end of the log.
            report.test_seconds.clear()
            sys.exit(f"\nerror: {step.name}: {error}")
        finally:
            report.step_seconds[step.name] = time.monotonic() - start


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("goal", choices=["lint", *PROFILES])
    parser.add_argument("only", nargs="*", help="run only the tests whose name has this text")
    parser.add_argument("--suite", default="", help="build and run only this suite")
    arguments = parser.parse_args()
    report = Report()
    try:
        run_steps(Plan(arguments.goal, arguments.suite, arguments.only, report), report)
    finally:
        report.show()


if __name__ == "__main__":
    main()
