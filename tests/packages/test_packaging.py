"""Runs deploy/dist/package.py on a tiny stand-in for needle, and on files that are no needle."""

import sys
from pathlib import Path

import pytest

from commands import REPOSITORY, Argument, attempt, run
from lookup import require

PACKAGE: list[Argument] = [sys.executable, REPOSITORY / "deploy/dist/package.py"]


@pytest.fixture
def program(tmp_path: Path) -> Path:
    path = tmp_path / "my needle"
    code = '#include <stdio.h>\nint main(void) { puts("needle 1.2.3-rc.1 (abcdef0)"); }'
    run(require("cc"), "-x", "c", "-o", path, "-", stdin=code)
    return path


def test_a_second_run_writes_the_same_bytes_and_keeps_other_files(program: Path) -> None:
    out = program.parent / "my packages"
    out.mkdir()
    (out / "other.deb").write_text("kept")
    run(*PACKAGE, "--program", program, "--out", out)
    first = (out / "SHA256SUMS").read_text()

    shell = ["sh", "-c", 'cd "$0" && umask 077 && TZ=JST-9 "$@"', str(program.parent)]
    run(*shell, *PACKAGE, "--program", program.name, "--out", out.name)
    assert (out / "SHA256SUMS").read_text() == first
    assert {path.name for path in out.iterdir()} == {
        "SHA256SUMS",
        "other.deb",
        *first.split()[1::2],
    }


@pytest.mark.linux
def test_a_wheel_for_another_glibc_is_replaced(program: Path, tmp_path: Path) -> None:
    run(*PACKAGE, "--program", program, "--out", tmp_path)
    (wheel,) = tmp_path.glob("*.whl")
    wheel.rename(wheel.with_name(wheel.name.replace("manylinux_2", "manylinux_3")))
    run(*PACKAGE, "--program", program, "--out", tmp_path)
    assert list(tmp_path.glob("*.whl")) == [wheel]


@pytest.mark.linux
def test_a_pre_release_has_the_version_of_each_format(program: Path, tmp_path: Path) -> None:
    _, wheel, deb, _ = run(*PACKAGE, "--program", program, "--out", tmp_path).splitlines()
    assert Path(wheel).name.startswith("needle_logs-1.2.3rc1-")
    assert run(require("dpkg-deb"), "--field", deb, "Version") == "1.2.3~rc.1-1\n"


@pytest.mark.linux
@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        (b"\x7fELF", b"#!sh", "not a Linux or macOS program"),
        (b"\x7fELF\x02", b"\x7fELF\x01", "processor is not supported"),
        (b"GLIBC_", b"OTHER_", "not dynamically linked with glibc"),
        (b"libc.so.6", b"libz.so.1", "needs libz.so.1"),
        (b"needle 1", b"thread 1", "--version prints 'thread"),
    ],
    ids=["script", "32 bits", "other libc", "other library", "other program"],
)
def test_a_wrong_program_is_refused(program: Path, old: bytes, new: bytes, message: str) -> None:
    program.write_bytes(program.read_bytes().replace(old, new))
    _assert_refused(program, message)


def test_an_unusable_file_is_refused(program: Path) -> None:
    program.chmod(0o644)
    _assert_refused(program, "not executable")
    program.write_bytes(program.read_bytes()[:100])
    _assert_refused(program, "truncated")
    program.unlink()
    _assert_refused(program, "no such file")
    program.mkdir()
    _assert_refused(program, "not a file")


def _assert_refused(program: Path, message: str) -> None:
    out = program.parent / "out"
    done = attempt(*PACKAGE, "--program", program, "--out", out)
    assert done.returncode == 1
    assert done.stderr.startswith(f"error: {program}: ")
    assert message in done.stderr
    assert not out.exists()
