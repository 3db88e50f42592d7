"""Runs pytest with the settings of this folder on small test files."""

import subprocess
import sys
from pathlib import Path

import pytest

from commands import attempt

SKIPS = {
    "test": "def test_it(): pytest.skip()",
    "fixture": "@pytest.fixture\ndef tool(): pytest.skip()\ndef test_it(tool): assert tool",
    "file": "pytest.skip(allow_module_level=True)",
}
ONE_FOR_EACH_SYSTEM = """
@pytest.mark.linux
def test_linux(): assert sys.platform == "linux"
@pytest.mark.macos
def test_macos(): assert sys.platform == "darwin"
"""


@pytest.mark.parametrize("place", SKIPS)
def test_a_skip_fails_the_run_only_with_no_skips(place: str, tmp_path: Path) -> None:
    assert _run_pytest(tmp_path, SKIPS[place], no_skips="").returncode == 0
    done = _run_pytest(tmp_path, SKIPS[place], no_skips="1")
    assert done.returncode == 1
    assert "NO_SKIPS is set" in done.stdout


def test_a_test_for_the_other_system_is_no_skip(tmp_path: Path) -> None:
    done = _run_pytest(tmp_path, ONE_FOR_EACH_SYSTEM, no_skips="1")
    assert done.returncode == 0, done.stdout
    assert "2 passed, 1 deselected" in done.stdout


def _run_pytest(folder: Path, code: str, no_skips: str) -> "subprocess.CompletedProcess[str]":
    (folder / "test_given.py").write_text(f"import sys, pytest\n{code}")
    # A run without any test fails for that reason.
    (folder / "test_other.py").write_text("def test_other(): assert True")
    settings = Path(__file__).parents[1] / "pytest.ini"
    flags = [f"--config-file={settings}", f"--rootdir={folder}", f"--confcutdir={folder}"]
    command = [sys.executable, "-B", "-m", "pytest", *flags]
    return attempt("env", f"NO_SKIPS={no_skips}", *command, folder)
