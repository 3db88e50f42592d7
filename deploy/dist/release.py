"""Collects what all packages hold: the program, the files that it generates, and the manual."""

import os
import platform
import re
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

import elf
import macho
from archive import EXECUTABLE, File, Tree
from errors import PackageError
from requirements import Requirements

REPOSITORY = Path(__file__).resolve().parents[2]
NOTICES = "deploy/licenses/notices.txt"

SUMMARY = "Log and trace server that shows a request across all services"
DESCRIPTION = """\
needle receives OpenTelemetry data and log files, and stitches the logs and
spans of a request into one tree. It is one program with a command line, an
HTTP API and a browser UI.
"""

# The versions that Cargo, Debian and Python can all express.
VERSION_LINE = re.compile(r"needle (\d+\.\d+\.\d+(?:-(?:alpha|beta|rc)\.\d+)?)(?: \(.+\))?")
LINK_TO_FILE = re.compile(r"\[(?P<text>[^\[\]]+)\]\((?P<file>[\w./-]+)(?:#[\w-]+)?\)")
# The times that a zip file can hold: from 1980 to 2107.
TIMESTAMPS = range(315_532_800, 4_354_819_200)
COMMAND_TIMEOUT_S = 120


@dataclass(frozen=True)
class Release:
    """One build of needle. `share` holds its manual pages and completions."""

    version: str
    requirements: Requirements
    program: File
    share: Tree
    timestamp: int


def read_release(program: Path) -> Release:
    """Inspect and run a built program."""
    timestamp = _timestamp()
    try:
        return _inspect(program.absolute(), timestamp)
    except PackageError as error:
        raise PackageError(f"{program}: {error}") from error


def source(path: str) -> File:
    """Read a file of the repository."""
    return File((REPOSITORY / path).read_bytes())


def licenses() -> Tree:
    """Read the license of needle and the notices of its dependencies."""
    return {"LICENSE": source("LICENSE"), "THIRD-PARTY-NOTICES.txt": source(NOTICES)}


def manual() -> Tree:
    """Read the README, the changelog and the manual with its sample logs.

    A link to any other file becomes text.
    """
    suffixes = (".log", ".md", ".png", ".sql", ".svg")
    pages = [path for path in REPOSITORY.glob("docs/**/*") if path.suffix in suffixes]
    paths = {"README.md", "CHANGELOG.md", *(str(page.relative_to(REPOSITORY)) for page in pages)}
    return {path: _page(path, paths) if path.endswith(".md") else source(path) for path in paths}


def _page(path: str, packed: set[str]) -> File:
    def link(match: "re.Match[str]") -> str:
        target = os.path.normpath(Path(path).parent / match["file"])
        return match[0] if target in packed else match["text"]

    return File(LINK_TO_FILE.sub(link, source(path).content.decode()).encode())


def _inspect(program: Path, timestamp: int) -> Release:
    if not program.is_file():
        problem = "not a file" if program.exists() else "no such file"
        raise PackageError(f"{problem}: pass a built needle, or run `make dist` without PROGRAM")
    image = program.read_bytes()
    requirements = _requirements(image)
    this_machine = (platform.system(), platform.machine())
    if (requirements.system.value, requirements.architecture) != this_machine:
        raise PackageError(
            "cannot run here to write its manual pages: "
            f"make the packages on {requirements.describe()}"
        )
    if not os.access(program, os.X_OK):
        raise PackageError("not executable: run `chmod +x` on it")
    version = _version(program)
    if _run(program, "licenses").stdout != source(NOTICES).content:
        print(
            f"warning: `needle licenses` differs from {NOTICES}, which the packages hold: "
            "check out the commit that the program is built from",
            file=sys.stderr,
        )
    return Release(version, requirements, File(image, EXECUTABLE), _share(program), timestamp)


def _requirements(image: bytes) -> Requirements:
    if image.startswith(elf.MAGIC):
        return elf.read_requirements(image)
    if image.startswith(macho.MAGIC):
        return macho.read_requirements(image)
    raise PackageError("not a Linux or macOS program for one processor: pass a built needle")


def _version(program: Path) -> str:
    done = _run(program, "--version")
    line = (done.stdout or done.stderr).decode(errors="replace").partition("\n")[0]
    if match := VERSION_LINE.fullmatch(line):
        return match[1]
    raise PackageError(
        f"--version prints {line!r}: pass a needle with a version like 1.2.3 or 1.2.3-rc.1"
    )


def _share(program: Path) -> Tree:
    with tempfile.TemporaryDirectory() as prefix:
        done = _run("sh", REPOSITORY / "deploy/install.sh", program, prefix)
        if done.returncode != 0:
            reason = done.stderr.decode(errors="replace").strip()
            raise PackageError(f"cannot write its manual pages and completions: {reason}")
        share = Path(prefix, "share")
        files = (path for path in share.rglob("*") if path.is_file())
        return {str(path.relative_to(share)): File(path.read_bytes()) for path in files}


def _timestamp() -> int:
    """Choose the time of all files: SOURCE_DATE_EPOCH, else that of the commit, else 1980."""
    text = os.environ.get("SOURCE_DATE_EPOCH", "")
    if not text and (REPOSITORY / ".git").exists():
        text = _run("git", "-C", REPOSITORY, "log", "-1", "--format=%ct").stdout.decode().strip()
    if text and not (text.isdecimal() and int(text) < TIMESTAMPS.stop):
        raise PackageError(f"invalid SOURCE_DATE_EPOCH {text!r}: use seconds since 1970")
    return max(int(text or 0), TIMESTAMPS.start)


def _run(*command: "str | Path") -> "subprocess.CompletedProcess[bytes]":
    # Without the user's variables, none of their values can end up in a manual page.
    return subprocess.run(
        command,
        env={"PATH": os.environ.get("PATH", os.defpath)},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        timeout=COMMAND_TIMEOUT_S,
        check=False,
    )
