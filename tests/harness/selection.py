"""Selects the tests for this system, and fails a run with NO_SKIPS=1 that has skipped one.

tests/pytest.ini loads this plugin.
"""

import os
import platform

import pytest

IS_MACOS = platform.system() == "Darwin"


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Deselect the tests that are marked for the other system."""
    other = "linux" if IS_MACOS else "macos"
    config.hook.pytest_deselected(items=[it for it in items if it.get_closest_marker(other)])
    items[:] = [it for it in items if not it.get_closest_marker(other)]


def pytest_sessionfinish(session: pytest.Session) -> None:
    """Fail the run if NO_SKIPS is set, and a test or a whole file was skipped."""
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    assert isinstance(reporter, pytest.TerminalReporter)
    if os.environ.get("NO_SKIPS") and reporter.stats.get("skipped"):
        session.shouldfail = "NO_SKIPS is set: provide what the skipped tests need"
        session.exitstatus = session.exitstatus or pytest.ExitCode.TESTS_FAILED
