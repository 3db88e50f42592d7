"""Reads from a Mach-O file what it needs of macOS.

Layouts and constants are those of Apple's mach-o/loader.h and mach/machine.h, for 64 bits and
little endian.
"""

import struct
from collections.abc import Iterator

from errors import PackageError
from requirements import Requirements, System

MAGIC = b"\xcf\xfa\xed\xfe"
HEADER_BYTES = 32
COMMAND_HEADER_BYTES = 8
CPU_TYPES = {0x0100_0007: "x86_64", 0x0100_000C: "arm64"}
LC_VERSION_MIN_MACOSX = 0x24
LC_BUILD_VERSION = 0x32
PLATFORM_MACOS = 1
# LC_LOAD_DYLIB, and its lazy, weak, re-exporting and upward forms.
LOAD_LIBRARY = {0xC, 0x20, 0x8000_0018, 0x8000_001F, 0x8000_0023}

# The libraries of macOS. Another Mac may lack any other one, such as those of Homebrew.
SYSTEM_FOLDERS = ("/usr/lib/", "/System/Library/")


def read_requirements(image: bytes) -> Requirements:
    """Read the requirements, and refuse those that a package cannot state."""
    try:
        (cpu_type,) = struct.unpack_from("<4xI", image)
        libraries = sorted(_libraries(image))
        version = _oldest_macos(image)
    except (struct.error, ValueError) as error:
        raise PackageError("truncated or damaged Mach-O file: build it again") from error

    if cpu_type not in CPU_TYPES:
        raise PackageError("its processor is not supported: build for x86_64 or aarch64")
    if unknown := [path for path in libraries if not path.startswith(SYSTEM_FOLDERS)]:
        raise PackageError(
            f"needs {', '.join(unknown)}: pass a needle that needs only the libraries of macOS"
        )
    return Requirements(System.MACOS, CPU_TYPES[cpu_type], libraries, version)


def _libraries(image: bytes) -> Iterator[str]:
    for kind, command in _load_commands(image):
        if kind in LOAD_LIBRARY:
            (start,) = struct.unpack_from("<8xI", command)
            yield command[start : command.index(b"\0", start)].decode()


def _oldest_macos(image: bytes) -> str:
    """Find the deployment target. Its four bytes hold the patch, the minor and the major number."""
    for kind, command in _load_commands(image):
        if kind == LC_VERSION_MIN_MACOSX:
            minor, major = struct.unpack_from("<9xBH", command)
            return f"{major}.{minor}"
        if kind == LC_BUILD_VERSION:
            platform, minor, major = struct.unpack_from("<8xIxBH", command)
            if platform == PLATFORM_MACOS:
                return f"{major}.{minor}"
    raise PackageError("not built for macOS: build for an apple-darwin target")


def _load_commands(image: bytes) -> Iterator[tuple[int, bytes]]:
    """Walk the commands after the header, each with its type."""
    (count,) = struct.unpack_from("<16xI", image)
    start = HEADER_BYTES
    for _ in range(count):
        kind, size = struct.unpack_from("<II", image, start)
        if not COMMAND_HEADER_BYTES <= size <= len(image) - start:
            raise ValueError(f"a load command has {size} bytes")
        yield kind, image[start : start + size]
        start += size
