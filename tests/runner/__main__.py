"""Runs the steps of `make lint`, `make test`, `make soak` or `make interop`.

At the end it prints the times of the tests and steps, and what it has skipped.
"""

import argparse
import os
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import cargo
import needs
import suites
from report import Report

BUILD = "Rust build and Clippy"
RUST_FORMAT = "Rust format"
PYTHON_LINTS = "Python types and lints"
DEPLOYMENTS = "deployments"
STEP_NEEDS = {RUST_FORMAT: "rustfmt", PYTHON_LINTS: "venv", DEPLOYMENTS: "cgroups"}

Step = tuple[str, Callable[[], object]]


def command(*words: str) -> Callable[[], None]:
    def run() -> None:
        if code := subprocess.call(words):
            raise cargo.StepError(f"`{' '.join(words)}` exited with {code}")

    return run


def possible_steps(goal: str, suite: suites.Suite, only: list[str], report: Report) -> list[Step]:
    """Returns the steps that this machine can run, and fails if a required need is missing."""
    selection = needs.select(goal, suite.folders, only)
    if not needs.is_met("Clippy"):
        selection.report_missing("Rust lints", ["Clippy"])
    possible = []
    for name, run in steps(goal, suite, only, report):
        if name in STEP_NEEDS and not needs.is_met(STEP_NEEDS[name]):
            selection.report_missing(name, [STEP_NEEDS[name]])
        else:
            possible.append((name, run))

    report.skipped = selection.skipped
    report.missing = selection.missing
    if required := sorted(filter(needs.is_required, selection.missing)):
        sys.exit(f"\nerror: with CI or NO_SKIPS set, the tests need {', '.join(required)}")
    return possible


def steps(goal: str, suite: suites.Suite, only: list[str], report: Report) -> list[Step]:
    def rust_tests() -> None:
        selection = needs.select(goal, suite.folders)
        cargo.test(suite.arguments, [*selection.arguments, *only], report.test_seconds)

    tools = ("tools", command("sh", "tests/tools.sh", "test" if goal == "soak" else goal))
    tests = ("Rust tests", rust_tests)
    if goal == "soak" and suite == suites.named("production"):
        return production_steps(only, report)
    if only or suite != suites.ALL:
        return [tools, (BUILD, lambda: cargo.build(suite.arguments)), tests]
    build = (BUILD, lambda: cargo.build_with_demo(suite.arguments))
    if goal == "soak":
        return [tools, build, tests, *benchmark_steps(report), *production_steps([], report)]
    if goal == "interop":
        return [
            tools,
            build,
            tests,
            ("Kafka with our OpenSSL", command("make", "test", "IN=e2e", "ONLY=kafka_access")),
            ("readers of Parquet", command("make", "readers")),
            ("real loggers", command("make", "test-loggers")),
            ("real senders", command("make", "test-senders")),
            ("real application", command("make", "test-real-app")),
            ("Firefox and WebKit", command("make", "test-browsers")),
            ("packages", command("make", "test-packages")),
            (DEPLOYMENTS, command("make", "test-deploy")),
        ]
    lint: list[Step] = [
        tools,
        (RUST_FORMAT, command(*cargo.CARGO, "fmt", "--all", "--check")),
        (PYTHON_LINTS, command("sh", "tests/lint-python.sh")),
        ("UI types and lints", command("npm", "--prefix", "web/ui", "run", "check")),
        ("license notices", command("python3", "deploy/licenses/generate.py", "--check")),
        build,
    ]
    if goal == "lint":
        return lint
    return [
        *lint,
        ("tests of the runner", command("python3", "tests/runner/test_needs.py")),
        ("UI tests", command("npm", "--prefix", "web/ui", "test")),
        ("Rust doc tests", command(*cargo.CARGO, "test", "--workspace", "--locked", "--doc")),
        tests,
    ]


def benchmark_steps(report: Report) -> list[Step]:
    """Builds and tests the benchmarks, which `make test` leaves out."""
    selftest = suites.named("bench_selftest").arguments

    def test() -> None:
        cargo.test(selftest, ["--include-ignored"], report.test_seconds)

    return [
        ("build of the benchmarks", lambda: cargo.build([*selftest, "--bench", "figures"])),
        ("tests of the benchmarks", test),
    ]


def production_steps(only: list[str], report: Report) -> list[Step]:
    """Runs a release build, or `PROGRAM`, for `MINUTES` as in production."""
    suite = suites.named("production")

    def test() -> None:
        skipped = needs.select("soak", suite.folders).skipped
        for reason, tests in skipped.items():
            report.skipped[reason] = sorted({*tests, *report.skipped.get(reason, [])})
        arguments = []
        if os.environ.get("MINUTES") != "0":
            if skipped:
                raise cargo.StepError(f"{'; '.join(skipped)}, or skip the run with MINUTES=0")
            program = os.environ.get("PROGRAM") or cargo.build_release()
            os.environ["PROGRAM"] = str(Path(program).resolve())
            arguments = ["--include-ignored", "--nocapture"]
        cargo.test(suite.arguments, [*arguments, *only], report.test_seconds)

    return [
        ("build of the production run", lambda: cargo.build(suite.arguments)),
        ("production run", test),
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("goal", choices=["lint", "test", "soak", "interop"])
    parser.add_argument("only", nargs="*", help="run only the Rust tests whose name has this text")
    parser.add_argument("--suite", help="build and run only this test program or crate")
    arguments = parser.parse_args()
    suite = suites.named(arguments.suite) if arguments.suite else suites.ALL
    report = Report()
    try:
        for name, run in possible_steps(arguments.goal, suite, arguments.only, report):
            print(f"\n== {name}")
            start = time.monotonic()
            try:
                run()
            except cargo.StepError as error:
                # The tables of tests would push the reason out of the end of the log.
                report.test_seconds.clear()
                sys.exit(f"\nerror: {name}: {error}")
            finally:
                report.step_seconds[name] = time.monotonic() - start
    finally:
        report.show()


if __name__ == "__main__":
    main()
