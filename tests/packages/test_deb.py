"""Checks the Debian package in a copy of the system. tests/deploy runs it under systemd."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from commands import run
from lookup import package, require
from overlay import DEB, Overlay, overlay

pytestmark = pytest.mark.linux

SETTINGS = "/etc/needle/needle.toml"
UNIT = "/usr/lib/systemd/system/needle.service"
ENABLED = "/etc/systemd/system/multi-user.target.wants/needle.service"
FREE_PORTS = "".join(f'{name} = "127.0.0.1:0"\n' for name in ("http", "otlp_http", "otlp_grpc"))


@pytest.fixture
def system(tmp_path: Path) -> Iterator[Overlay]:
    with overlay(tmp_path) as system:
        yield system


def test_upgrade_keeps_the_settings_and_a_disabled_service(system: Overlay) -> None:
    system.run("dpkg", "--install", DEB)
    assert system.run("dpkg", "--verify", "needle") == ""
    assert system.has(ENABLED)
    system.run("rm", ENABLED)
    system.write(SETTINGS, FREE_PORTS)

    system.run("dpkg", "--install", DEB)
    assert system.run("cat", SETTINGS) == FREE_PORTS
    assert not system.has(ENABLED)


def test_systemd_accepts_the_unit(system: Overlay) -> None:
    system.run("dpkg", "--install", DEB)
    system.run(require("systemd-analyze"), "verify", UNIT)


def test_lintian_finds_no_error() -> None:
    # A program is packed as it is given, also a debug build with its symbols.
    allowed = "--suppress-tags=unstripped-binary-or-object"
    run(require("lintian"), "--fail-on=error", allowed, package(".deb"))
