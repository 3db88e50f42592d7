"""Describes what a program needs of the system. elf.py and macho.py read it from the program."""

from dataclasses import dataclass
from enum import Enum


class System(Enum):
    """An operating system. The value is its name in `platform.system()`."""

    LINUX = "Linux"
    MACOS = "Darwin"


@dataclass(frozen=True)
class Requirements:
    """The system, the processor and the shared libraries that a program runs with."""

    system: System
    # As `uname -m` prints it: Arm is aarch64 on Linux, and arm64 on macOS.
    architecture: str
    libraries: list[str]
    # The oldest version of glibc or of macOS, as MAJOR.MINOR.
    version: str

    def describe(self) -> str:
        """Name the machines that can run the program."""
        if self.system is System.MACOS:
            return f"macOS {self.version} or newer on {self.architecture}"
        return f"Linux on {self.architecture} with glibc {self.version} or newer"

    def rust_target(self) -> str:
        """Return Rust's name for the system and the processor."""
        if self.system is System.MACOS:
            return f"{self.architecture.replace('arm64', 'aarch64')}-apple-darwin"
        return f"{self.architecture}-unknown-linux-gnu"
