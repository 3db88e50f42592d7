"""Runs programs for the tests, and waits for conditions."""

import os
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Optional, TypeVar, Union

REPOSITORY = Path(__file__).resolve().parents[2]
# tests/tools.sh installs outside programs there.
TOOLS = REPOSITORY / os.environ.get("CARGO_TARGET_DIR", "target") / "tools"
TIMEOUT_S = 600
WAIT_S = 120
POLL_INTERVAL_S = 0.05

# Variables of the developer's own needle must not lead a test to its data or its server.
ENVIRONMENT = {
    name: value
    for name, value in os.environ.items()
    if not name.startswith(("NEEDLE_", "OTEL_")) and not name.lower().endswith("_proxy")
}

Argument = Union[str, Path]
Found = TypeVar("Found")


def attempt(*command: Argument, stdin: str = "") -> "subprocess.CompletedProcess[str]":
    """Run a command outside the checkout."""
    return subprocess.run(
        command,
        input=stdin,
        capture_output=True,
        encoding="utf-8",
        cwd=tempfile.gettempdir(),
        env=ENVIRONMENT,
        timeout=TIMEOUT_S,
        check=False,
    )


def run(*command: Argument, stdin: str = "") -> str:
    """Run a command that must succeed, and return its output."""
    done = attempt(*command, stdin=stdin)
    assert done.returncode == 0, f"{command}: exit {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def poll(what: str, look: Callable[[], Optional[Found]]) -> Found:
    """Wait until `look` gives something."""
    deadline = time.monotonic() + WAIT_S
    while not (found := look()):
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(POLL_INTERVAL_S)
    return found
