"""Reads from an ELF file what it needs of the system.

Layouts and constants are those of elf(5) and glibc's elf.h, for 64 bits and little endian.
"""

import re
import struct
from collections.abc import Iterator

from errors import PackageError
from requirements import Requirements, System

MAGIC = b"\x7fELF"
CLASS_64_LITTLE_ENDIAN = b"\x02\x01"
MACHINES = {62: "x86_64", 183: "aarch64"}
SHT_DYNAMIC = 6
SHT_GNU_VERNEED = 0x6FFFFFFE
DT_NEEDED = 1

# Versions that mark a feature of the loader, and the release that added it (glibc's NEWS).
GLIBC_FEATURES = {"GLIBC_ABI_DT_RELR": (2, 36)}

# A manylinux wheel may need these, and Debian has them in libc6 (PEP 599, "The manylinux2014
# policy"). The loaders are part of glibc too.
GLIBC_LIBRARIES = {
    "ld-linux-aarch64.so.1",
    "ld-linux-x86-64.so.2",
    "libc.so.6",
    "libdl.so.2",
    "libm.so.6",
    "libpthread.so.0",
    "libresolv.so.2",
    "librt.so.1",
    "libutil.so.1",
}
# The same policy allows it. Rust needs it to unwind, unless Zig links the program.
LIBGCC = "libgcc_s.so.1"


def read_requirements(image: bytes) -> Requirements:
    """Read the requirements, and refuse those that a package cannot state."""
    try:
        (machine,) = struct.unpack_from("<H", image, 18)
        if image[4:6] != CLASS_64_LITTLE_ENDIAN or machine not in MACHINES:
            raise PackageError("its processor is not supported: build for x86_64 or aarch64")
        libraries, versions = sorted(_libraries(image)), list(_symbol_versions(image))
    except (struct.error, IndexError, OverflowError, ValueError) as error:
        raise PackageError("truncated or damaged ELF file: build it again") from error

    releases = [_glibc_release(name) for name in versions if name.startswith("GLIBC_")]
    if not releases:
        raise PackageError("not dynamically linked with glibc: build for a linux-gnu target")
    if unknown := sorted(set(libraries) - GLIBC_LIBRARIES - {LIBGCC}):
        raise PackageError(
            f"needs {', '.join(unknown)}: pass a needle that needs only glibc and libgcc"
        )
    major, minor = max(releases)
    return Requirements(System.LINUX, MACHINES[machine], libraries, f"{major}.{minor}")


def _glibc_release(version: str) -> tuple[int, int]:
    if numbers := re.match(r"GLIBC_(\d+)\.(\d+)", version):
        return int(numbers[1]), int(numbers[2])
    if version not in GLIBC_FEATURES:
        raise PackageError(f"needs {version}: add its release of glibc to deploy/dist/elf.py")
    return GLIBC_FEATURES[version]


def _libraries(image: bytes) -> Iterator[str]:
    for section, strings in _sections(image, SHT_DYNAMIC):
        for tag, value in struct.iter_unpack("<qQ", section):
            if tag == DT_NEEDED:
                yield _string(strings, value)


def _symbol_versions(image: bytes) -> Iterator[str]:
    """Walk the list of libraries (Elf64_Verneed), each with a list of versions (Elf64_Vernaux)."""
    for section, strings in _sections(image, SHT_GNU_VERNEED):
        library = 0
        while True:
            count, to_first, to_next_library = struct.unpack_from("<2xH4xII", section, library)
            version = library + to_first
            for _ in range(count):
                name, to_next_version = struct.unpack_from("<8xII", section, version)
                yield _string(strings, name)
                version += to_next_version
            if to_next_library == 0:
                break
            library += to_next_library


def _sections(image: bytes, wanted: int) -> Iterator[tuple[bytes, bytes]]:
    """Find the sections of one type (Elf64_Shdr), each with its table of strings."""
    table, entry_bytes, count = struct.unpack_from("<40xQ10xHH", image)
    headers = [
        struct.unpack_from("<4xI16xQQI", image, table + i * entry_bytes) for i in range(count)
    ]
    for kind, start, size, link in headers:
        if kind == wanted:
            _, strings_start, strings_size, _ = headers[link]
            yield image[start : start + size], image[strings_start : strings_start + strings_size]


def _string(strings: bytes, start: int) -> str:
    return strings[start : strings.index(b"\0", start)].decode()
