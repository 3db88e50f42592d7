"""Tests the packages for macOS on Linux, with a tiny program that Zig links for macOS."""

import os
import struct
import sys
from pathlib import Path

import pytest

import macho
from archive import EXECUTABLE, File
from commands import REPOSITORY, attempt, run
from errors import PackageError
from lookup import require
from package import write_packages
from release import Release

pytestmark = pytest.mark.linux

APPLE_SILICON = "aarch64-macos.11.0"
# The type and the size of the command that names the system.
BUILD_VERSION = struct.pack("<II", 0x32, 32)


@pytest.mark.parametrize(
    ("target", "tag", "older"),
    [
        (APPLE_SILICON, "macosx_11_0_arm64", "macosx_10_15_arm64"),
        ("aarch64-macos.12.3", "macosx_13_0_arm64", "macosx_12_0_arm64"),
        ("x86_64-macos.11.0", "macosx_11_0_x86_64", "macosx_10_15_x86_64"),
        ("x86_64-macos.10.12", "macosx_10_12_x86_64", "macosx_10_11_x86_64"),
    ],
)
def test_pip_installs_the_wheel_only_for_a_mac_that_can_run_it(
    target: str, tag: str, older: str, tmp_path: Path
) -> None:
    program = _link(target, tmp_path)
    wheel = _pack(program) / f"needle_logs-1.2.3-py3-none-{tag}.whl"
    pip = [sys.executable, "-m", "pip", "install", "--no-index", "--no-deps", str(wheel)]
    refused = attempt(*pip, "--target", tmp_path, "--platform", older)
    assert "not a supported wheel" in refused.stderr

    architecture = tag.split("_", 3)[-1]
    run(*pip, "--target", tmp_path, "--platform", f"macosx_15_0_{architecture}")
    # Any change would invalidate the signature.
    assert (tmp_path / "bin/needle").read_bytes() == program.read_bytes()
    assert os.access(tmp_path / "bin/needle", os.X_OK)


def test_a_mac_gets_an_archive_and_a_wheel_without_systemd(tmp_path: Path) -> None:
    _pack(_link("aarch64-macos.14.0", tmp_path))
    program = _link(APPLE_SILICON, tmp_path)
    out = _pack(program)
    archive = "needle-1.2.3-aarch64-apple-darwin.tar.gz"
    wheel = "needle_logs-1.2.3-py3-none-macosx_11_0_arm64.whl"
    assert {path.name for path in out.iterdir()} == {"SHA256SUMS", archive, wheel}

    run("tar", "-xzf", out / archive, "-C", tmp_path, "--strip-components=1")
    assert (tmp_path / "bin/needle").read_bytes() == program.read_bytes()
    assert "macOS 11.0 or newer on arm64" in (tmp_path / "README.txt").read_text()
    assert list(tmp_path.rglob("*.service")) == []


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        (b"/usr/lib/libSystem.B", b"/opt/homebrew/libssl", "needs /opt/homebrew/libssl.dylib"),
        (macho.MAGIC + b"\x0c", macho.MAGIC + b"\x12", "processor is not supported"),
        (BUILD_VERSION + b"\x01", BUILD_VERSION + b"\x02", "not built for macOS"),
        (BUILD_VERSION, struct.pack("<II", 0x32, 0), "damaged"),
        (BUILD_VERSION, struct.pack("<II", 0x32, 1 << 30), "truncated"),
    ],
    ids=["Homebrew", "PowerPC", "iOS", "empty command", "command beyond the end"],
)
def test_a_wrong_program_is_refused(old: bytes, new: bytes, message: str, tmp_path: Path) -> None:
    image = _link(APPLE_SILICON, tmp_path).read_bytes()
    with pytest.raises(PackageError, match=message):
        macho.read_requirements(image.replace(old, new))


def test_linux_refuses_to_pack_a_program_for_macos(tmp_path: Path) -> None:
    program = _link("x86_64-macos.11.0", tmp_path)
    script = REPOSITORY / "deploy/dist/package.py"
    done = attempt(sys.executable, script, "--program", program, "--out", tmp_path)
    assert done.returncode == 1
    assert "make the packages on macOS 11.0 or newer on x86_64" in done.stderr


def _link(target: str, folder: Path) -> Path:
    source = folder / "main.c"
    source.write_text("int main(void) { return 0; }")
    program = folder / "program"
    # `zig cc` would first compile its runtime library, which takes 10 seconds for each target.
    flags = ["-target", target, "-OReleaseSmall", "-fno-compiler-rt", "-lc"]
    run(require("python-zig"), "build-exe", *flags, source, f"-femit-bin={program}")
    return program


def _pack(program: Path) -> Path:
    """Pack a program without running it, and return the folder of the packages."""
    image = program.read_bytes()
    requirements = macho.read_requirements(image)
    release = Release("1.2.3", requirements, File(image, EXECUTABLE), share={}, timestamp=10**9)
    out = program.parent / "out"
    write_packages(release, out)
    return out
