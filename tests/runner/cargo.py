"""Builds, lints and tests the Rust code."""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path

CARGO = shlex.split(os.environ.get("CARGO", "cargo"))
# The version of Rust that CI installs.
TOOLCHAIN_FILE = Path(".config/ci-toolchain")
# As in the target `run` of the Makefile.
DEMO_FEATURES = ["--no-default-features", "--features=ui"]
# As in `PASS [   1.234s] (  7/900) needle::e2e search::words`.
NEXTEST_RESULT = re.compile(r" *(?:PASS|LEAK|FAIL|TIMEOUT) \[ *([\d.]+)s\] (?:\(.*?\) )?(.+)")
# tests/tools.sh installs cargo-nextest there, unless the machine has it.
OWN_NEXTEST = Path(os.environ.get("CARGO_TARGET_DIR", "target"), "tools/nextest/bin").resolve()


class StepError(Exception):
    """A step has failed."""


def build(targets: list[str]) -> set[str]:
    """Builds test programs, and returns the configurations of all their crates."""
    return {configuration for _, configuration in artifacts("test", "--no-run", *targets)}


def build_with_demo(targets: list[str]) -> None:
    """Builds test programs and the program of `make run`, which must share all dependencies."""
    for_tests = build(targets)
    for folder, configuration in artifacts("build", *DEMO_FEATURES):
        if configuration not in for_tests and not folder.samefile("."):
            raise StepError(
                f"`make run` and `make test` build {folder.name} differently: "
                "add it to the dependencies of the program, with the features that the tests use"
            )

    # Both programs have the same path. Cargo links that of the tests again, and compiles nothing.
    build(targets)


def build_release() -> str:
    """Builds the program as `make install` does, and returns its path."""
    plain = ["env", "-u", "RUSTC_WORKSPACE_WRAPPER", "-u", "NEEDLE_COMMIT"]
    plain += ["-u", "OPENSSL_NO_VENDOR", *CARGO]
    options = ["--release", "--locked", "--message-format=json-render-diagnostics"]
    events = [json.loads(line) for line in lines([*plain, "build", *options])]
    return next(str(event["executable"]) for event in events if event.get("executable"))


def artifacts(*arguments: str) -> Iterator[tuple[Path, str]]:
    """Builds, and yields the folder and the configuration of each crate.

    The Makefile makes Clippy the compiler, if it is installed. A warning is a failure only with the
    version of CI, because each release of Clippy has new lints.
    """
    # A library and its unit tests give the same message. Cargo repeats those of an earlier build.
    messages = set()
    for line in lines([*CARGO, *arguments, "--locked", "--message-format=json"]):
        event = json.loads(line)
        if event["reason"] == "compiler-artifact":
            # The file names differ, because only `cargo build` links libraries out of `build`.
            configuration = [event[key] for key in ("package_id", "target", "features", "profile")]
            yield Path(event["manifest_path"]).parent, json.dumps(configuration)
        elif event["reason"] == "compiler-message" and event["message"]["rendered"] not in messages:
            messages.add(event["message"]["rendered"])
            print(event["message"]["rendered"], end="")
    if messages and "clippy" in os.environ.get("RUSTC_WORKSPACE_WRAPPER", ""):
        pinned = TOOLCHAIN_FILE.read_text(encoding="utf-8").strip()
        # As in `clippy 0.1.100 (20ddd01716 2026-11-25)`.
        version = subprocess.check_output(["clippy-driver", "--version"], text=True)
        if version.split()[1] == f"0.{pinned}":
            raise StepError("the compiler or Clippy has warnings")
        print(f"note: warnings are errors only with Rust {pinned}, which CI uses")


def list_tests(selection: list[str]) -> list[str]:
    """Returns the names of the tests that these arguments of cargo-nextest select."""
    command = nextest("list", *selection, "--message-format=json", "--cargo-quiet")
    programs = json.loads("".join(lines(command)))["rust-suites"]
    return [
        f"{program} {name}"
        for program, suite in programs.items()
        for name, case in suite["testcases"].items()
        if case["filter-match"]["status"] == "matches"
    ]


def test(selections: list[list[str]], seconds: dict[str, float]) -> None:
    """Runs cargo-nextest for each selection, and adds the time of each test to `seconds`."""
    # Many tests wait for a server, a timer or a disk.
    os.environ.setdefault("NEXTEST_TEST_THREADS", str((os.cpu_count() or 1) + 2))
    tests_before = len(seconds)
    for selection in selections:
        command = nextest("run", *selection, "--no-fail-fast", "--no-tests=pass", "--color=never")
        for line in lines(command, stderr=subprocess.STDOUT):
            print(line, end="")
            if result := NEXTEST_RESULT.match(line):
                seconds[result[2]] = float(result[1])
    if len(seconds) == tests_before:
        raise StepError("no test has run")


def nextest(*arguments: str) -> list[str]:
    path = f"PATH={os.environ['PATH']}{os.pathsep}{OWN_NEXTEST}"
    return ["env", path, *CARGO, "nextest", *arguments, "--locked"]


def lines(command: list[str], stderr: int | None = None) -> Iterator[str]:
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=stderr, encoding="utf-8", errors="replace"
    ) as process:
        yield from process.stdout or ()
    if process.returncode:
        raise StepError(f"Cargo exited with {process.returncode}")
