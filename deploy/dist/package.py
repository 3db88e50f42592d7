"""Packs a built needle as .tar.gz, Python wheel and (on Linux) .deb, and writes SHA256SUMS."""

import argparse
import hashlib
import os
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True

import deb
import tarball
import wheel
from errors import PackageError
from release import Release, read_release
from requirements import System


def main() -> None:
    """Make the packages and print their paths."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", required=True, type=_path, help="built needle")
    parser.add_argument("--out", required=True, type=_path, help="folder for the packages")
    arguments = parser.parse_args()
    try:
        write_packages(read_release(arguments.program), arguments.out)
    except (PackageError, OSError, subprocess.TimeoutExpired) as error:
        sys.exit(f"error: {error}")


def _path(text: str) -> Path:
    if not text:
        raise argparse.ArgumentTypeError("the path is empty")
    return Path(text).expanduser()


def write_packages(release: Release, out: Path) -> None:
    """Write the packages for the system of the program, and their checksums."""
    if out.exists() and not out.is_dir():
        raise PackageError(f"{out}: not a folder: choose another place for the packages")
    out.mkdir(parents=True, exist_ok=True)
    builders = [tarball.build, wheel.build]
    if release.requirements.system is System.LINUX:
        builders.append(deb.build)
    sums = {}
    for build in builders:
        name, content = build(release)
        _replace(out / name, content)
        sums[name] = hashlib.sha256(content).hexdigest()
    # An earlier wheel of this version may name another glibc or macOS, and pip could prefer it.
    for path in out.glob(wheel.name_pattern(release)):
        if path.name not in sums:
            path.unlink()
    _replace(out / "SHA256SUMS", "".join(f"{sums[name]}  {name}\n" for name in sums).encode())


def _replace(path: Path, content: bytes) -> None:
    """Write a file, so that an interrupted run leaves no half of it."""
    partial = path.with_name(f".{path.name}.{os.getpid()}.tmp")
    try:
        partial.write_bytes(content)
        partial.replace(path)
    finally:
        partial.unlink(missing_ok=True)
    print(path, flush=True)


if __name__ == "__main__":
    main()
