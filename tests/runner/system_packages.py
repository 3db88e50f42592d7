"""Installs the packages of the needs as root, and tells other users the command that does it."""

import argparse
import os
import shutil
import subprocess
import sys
from collections.abc import Collection

import needs
from needs import NEEDS


def install_command(missing: Collection[str]) -> str:
    """Returns one line for a shell that installs these needs, or nothing if none has a package.

    Only apt runs as root, so the checkout and the Rust toolchain remain the user's.
    """
    rows = [need for name, need in NEEDS.items() if name in missing]
    from_rustup = [need for need in rows if need.component and shutil.which("rustup")]
    packages = [need.package for need in rows if need.package]

    commands = []
    if packages:
        apt = "apt-get" if os.geteuid() == 0 else "sudo apt-get"
        commands.append(f"{apt} update")
        commands.append(f"{apt} install --no-install-recommends {' '.join(packages)}")
    if from_rustup:
        commands.append(f"rustup component add {' '.join(need.component for need in from_rustup)}")
    return " && ".join(commands)


def advice(missing: Collection[str]) -> str:
    """Returns the paragraph that names that command and what it cannot install, or nothing."""
    command = install_command(missing)
    is_foreign = "apt-get" in command and not shutil.which("apt-get")
    system = " on Debian (other systems have similar packages)" if is_foreign else ""
    text = f"\nTo install what is missing{system}:\n  {command}\n" if command else ""

    components = " and ".join(sorted(name for name in missing if NEEDS[name].component))
    if components and not shutil.which("rustup"):
        text += f"\nInstall {components} from the same source and in the same version as Rust.\n"
    return text


def missing_packages(goal: str) -> list[str]:
    """Lists the needs that root would install for a goal."""
    return [
        name
        for name, need in NEEDS.items()
        if need.is_installed_by_root() and need.goal in ("test", goal) and not needs.is_met(name)
    ]


def install(goal: str) -> None:
    """Installs the missing packages, as root on a system with apt."""
    if os.geteuid() != 0 or not shutil.which("apt-get"):
        return
    packages = sorted({NEEDS[name].package for name in missing_packages(goal)})
    if not packages:
        return

    print("installing", *packages, flush=True)
    environment = {**os.environ, "DEBIAN_FRONTEND": "noninteractive"}
    for arguments in (["update"], ["install", "--yes", "--no-install-recommends", *packages]):
        command = ["apt-get", "--quiet=2", *arguments]
        # The runner decides whether a need that is still missing is a failure.
        if subprocess.call(command, env=environment, stdout=subprocess.DEVNULL):
            print(f"warning: `apt-get {arguments[0]}` failed", file=sys.stderr)


def require(goal: str) -> None:
    """Fails if a package that some test needs is missing."""
    if missing := [name for name in missing_packages(goal) if not NEEDS[name].only_saves_time]:
        sys.exit(f"error: the tests need {', '.join(missing)}\n{advice(missing)}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("action", choices=["install", "require", "has"])
    parser.add_argument("name", help="a goal of make, or for `has` a need")
    arguments = parser.parse_args()
    if arguments.action == "install":
        install(arguments.name)
    elif arguments.action == "require":
        require(arguments.name)
    elif not needs.is_met(arguments.name):
        sys.exit(1)


if __name__ == "__main__":
    main()
