"""Makes a Python wheel that holds the program and no Python code.

It follows the "Binary distribution format" of the Python Packaging User Guide (PEP 427).
"""

import base64
import hashlib
import io
import stat
import time
import zipfile

from archive import File, Tree, below
from release import DESCRIPTION, SUMMARY, Release, licenses
from requirements import Requirements, System

# On PyPI, `needle` is another project.
DISTRIBUTION = "needle-logs"
PLATFORMS = {System.LINUX: "manylinux", System.MACOS: "macosx"}
CLASSIFIERS = {System.LINUX: "POSIX :: Linux", System.MACOS: "MacOS"}


def build(release: Release) -> tuple[str, bytes]:
    """Return the name and the content of the file."""
    stem = _stem(release)
    tag = _tag(release.requirements, _system_version(release.requirements))
    header = f"Wheel-Version: 1.0\nGenerator: needle\nRoot-Is-Purelib: false\nTag: {tag}\n"
    tree = {
        # Installers move `scripts` to the environment's `bin`, and `data` to its prefix.
        f"{stem}.data/scripts/needle": release.program,
        **below(f"{stem}.data/data/share", release.share),
        **below(f"{stem}.dist-info/licenses", licenses()),
        f"{stem}.dist-info/METADATA": File(_metadata(release).encode()),
        f"{stem}.dist-info/WHEEL": File(header.encode()),
    }
    record = f"{stem}.dist-info/RECORD"
    rows = [_record_row(path, tree[path]) for path in sorted(tree)]
    tree[record] = File("".join([*rows, f"{record},,\n"]).encode())
    return f"{stem}-{tag}.whl", _zip(tree, release.timestamp)


def name_pattern(release: Release) -> str:
    """Return a glob for the wheels of this version and processor, with any glibc or macOS."""
    return f"{_stem(release)}-{_tag(release.requirements, '*')}.whl"


def _tag(needs: Requirements, system_version: str) -> str:
    return f"py3-none-{PLATFORMS[needs.system]}_{system_version}_{needs.architecture}"


def _system_version(needs: Requirements) -> str:
    """Return the oldest glibc (PEP 600) or macOS with which the wheel promises to work."""
    major, minor = map(int, needs.version.split("."))
    # From macOS 11 on, pip accepts only the minor number 0 (packaging.tags, `mac_platforms`).
    if needs.system is System.MACOS and major >= 11 and minor > 0:
        return f"{major + 1}_0"
    return f"{major}_{minor}"


def _stem(release: Release) -> str:
    return f"{DISTRIBUTION.replace('-', '_')}-{_version(release)}"


def _version(release: Release) -> str:
    """Write 1.0.0-rc.1 as 1.0.0rc1 (PEP 440)."""
    return release.version.replace("-alpha.", "a").replace("-beta.", "b").replace("-rc.", "rc")


def _metadata(release: Release) -> str:
    # Version 2.4 adds the license fields and the folder `licenses` (PEP 639).
    fields = [
        "Metadata-Version: 2.4",
        f"Name: {DISTRIBUTION}",
        f"Version: {_version(release)}",
        f"Summary: {SUMMARY}",
        "License-Expression: Apache-2.0",
        *(f"License-File: {name}" for name in licenses()),
        f"Classifier: Operating System :: {CLASSIFIERS[release.requirements.system]}",
        "Classifier: Programming Language :: Rust",
        "Classifier: Topic :: System :: Logging",
        "Description-Content-Type: text/markdown",
    ]
    usage = "This package installs the command `needle`. Start with `needle demo`.\n"
    return "\n".join([*fields, "", DESCRIPTION, usage])


def _record_row(path: str, file: File) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(file.content).digest()).rstrip(b"=")
    return f"{path},sha256={digest.decode()},{len(file.content)}\n"


def _zip(tree: Tree, timestamp: int) -> bytes:
    output = io.BytesIO()
    with zipfile.ZipFile(output, "w") as archive:
        for path in sorted(tree):
            entry = zipfile.ZipInfo(path, time.gmtime(timestamp)[:6])
            # pip keeps the x bit only for a regular file (its `zip_item_is_executable`).
            entry.external_attr = (stat.S_IFREG | tree[path].mode) << 16
            archive.writestr(entry, tree[path].content, zipfile.ZIP_DEFLATED)
    return output.getvalue()
