"""Provides a throwaway copy of this system, in which dpkg can install and purge as root.

The copy is an overlay of `/` whose changes stay in memory. It exists in a mount namespace of its
own and has an empty /run, so nothing in it reaches the real files or the real systemd.
"""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from commands import Argument, attempt, run
from lookup import package, require

# Where the copy has the package under test.
DEB = "/run/needle.deb"

# The namespace lives until `cat` reads the end of its input.
MOUNT = f"""
mount -t tmpfs tmpfs "$1"
cd "$1"
mkdir upper scratch merged
mount -t overlay overlay -o lowerdir=/,upperdir=upper,workdir=scratch merged
mount -t proc proc merged/proc
for folder in dev run tmp; do mount -t tmpfs tmpfs merged/$folder; done
cp -a /dev/null /dev/urandom merged/dev
cp "$2" merged{DEB}
exec chroot merged sh -ec 'ls /var/lib/dpkg/status >/dev/null; echo mounted; exec cat'
"""

# Removes from the copy an installed needle, and the rules with which containers and CI machines
# drop manual pages and hold back services. Indexing all manual pages would take long.
RESET = """
rm -f /etc/dpkg/dpkg.cfg.d/* /usr/sbin/policy-rc.d /var/lib/man-db/auto-update
dpkg --purge needle
rm -rf /etc/needle /var/lib/needle /var/lib/private/needle
rm -rf /etc/systemd/system/needle.service* /etc/systemd/system/*/needle.service
"""


@dataclass(frozen=True)
class Overlay:
    """A copy of the system. `enter` stands before a command that is to run in it."""

    enter: list[str]

    def run(self, *command: Argument) -> str:
        """Run a command that must succeed."""
        return run(*self.enter, *command)

    def write(self, path: str, text: str) -> None:
        """Create or overwrite a file."""
        run(*self.enter, "tee", path, stdin=text)

    def has(self, path: str) -> bool:
        """Tell whether there is a file, a folder or a link."""
        return attempt(*self.enter, "stat", path).returncode == 0


@contextmanager
def overlay(mount_point: Path) -> Iterator[Overlay]:
    """Make a copy without needle, or skip the test."""
    require("dpkg")
    if os.geteuid() != 0:
        pytest.skip("installing the .deb into a copy of the system needs root")
    unshare = [require("unshare"), "--mount", "--propagation=private"]
    with subprocess.Popen(
        [*unshare, "sh", "-ec", MOUNT, "sh", mount_point, package(".deb")],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as holder:
        assert holder.stdout is not None
        if (line := holder.stdout.readline().strip()) != "mounted":
            pytest.skip(f"cannot mount a copy of the system: {line}")
        nsenter = [require("nsenter"), f"--target={holder.pid}", "--mount", "--root", "--wd"]
        system = Overlay([*nsenter, "env", "-i", "PATH=/run/bin:/usr/sbin:/usr/bin:/sbin:/bin"])
        assert system.has(DEB), "commands do not run in the copy"
        system.run("sh", "-ec", RESET)
        yield system
