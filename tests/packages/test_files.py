"""Checks what the files of a release state."""

import re
from pathlib import Path

import pytest

from commands import run
from lookup import package, require
from selection import IS_MACOS


def test_checksums_match() -> None:
    dist = package(".whl").parent
    report = run("sh", "-c", 'cd "$0" && shasum -a 256 -c SHA256SUMS', dist)
    assert len(report.splitlines()) == (2 if IS_MACOS else 3)


@pytest.mark.linux
def test_packages_state_the_glibc_that_readelf_finds(tmp_path: Path) -> None:
    run("tar", "-xzf", package(".tar.gz"), "-C", tmp_path, "--strip-components=1")
    versions = run(require("readelf"), "--version-info", tmp_path / "bin/needle")
    versions = versions.replace("GLIBC_ABI_DT_RELR", "GLIBC_2.36")
    minor = max(map(int, re.findall(r"GLIBC_2\.(\d+)", versions)))
    assert f"glibc 2.{minor} or newer" in (tmp_path / "README.txt").read_text()
    assert f"manylinux_2_{minor}_" in package(".whl").name
    assert f"libc6 (>= 2.{minor})" in run(require("dpkg-deb"), "--field", package(".deb"))


@pytest.mark.macos
def test_the_archive_states_the_macos_that_otool_finds(tmp_path: Path) -> None:
    run("tar", "-xzf", package(".tar.gz"), "-C", tmp_path, "--strip-components=1")
    commands = run(require("otool"), "-l", tmp_path / "bin/needle")
    (version,) = re.findall(r"(?:minos|MIN_MACOSX\s+cmdsize 16\s+version) (\d+\.\d+)", commands)
    assert f"macOS {version} or newer" in (tmp_path / "README.txt").read_text()


def test_links_of_the_packed_manual_lead_to_packed_files(tmp_path: Path) -> None:
    run("tar", "-xzf", package(".tar.gz"), "-C", tmp_path)
    if not IS_MACOS:
        run(require("dpkg-deb"), "--extract", package(".deb"), tmp_path)
    targets = [
        page.parent / target
        for page in tmp_path.rglob("*.md")
        for target in re.findall(r"\]\(([^):#]+)[)#]", page.read_text("utf-8"))
    ]
    assert targets
    assert [target for target in targets if not target.exists()] == []
