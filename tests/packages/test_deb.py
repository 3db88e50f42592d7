"""Installs, upgrades, removes and purges the Debian package in a copy of the system."""

import re
from collections.abc import Iterator
from contextlib import AbstractContextManager
from pathlib import Path

import pytest

from commands import package, require, run
from overlay import DEB, Overlay, overlay
from server import JOURNEY_TEXTS, REQUEST_ID, Server, serving

pytestmark = pytest.mark.linux

SETTINGS = "/etc/needle/needle.toml"
UNIT = "/usr/lib/systemd/system/needle.service"
ENABLED = "/etc/systemd/system/multi-user.target.wants/needle.service"
FREE_PORTS = "".join(f'{name} = "127.0.0.1:0"\n' for name in ("http", "otlp_http", "otlp_grpc"))

RECORDING_SYSTEMCTL = """#!/bin/sh
echo "$*" >>/run/calls
case "$*" in *is-enabled*) echo enabled ;; esac
"""


@pytest.fixture
def system(tmp_path: Path) -> Iterator[Overlay]:
    with overlay(tmp_path) as system:
        yield system


def test_remove_and_purge_keep_the_data(system: Overlay) -> None:
    system.run("dpkg", "--install", DEB)
    # The layout that systemd creates for DynamicUser (systemd.exec(5), StateDirectory).
    system.run("mkdir", "-p", "/var/lib/private/needle")
    system.run("ln", "-s", "private/needle", "/var/lib/needle")
    with _start_as_the_unit_does(system) as server:
        assert not server.url.endswith(":7117"), "the unit ignores the settings"
        server.send_request()

    system.run("dpkg", "--remove", "needle")
    assert not system.has("/usr/bin/needle")
    assert system.has(SETTINGS)

    assert "/var/lib/private/needle is kept" in system.run("dpkg", "--purge", "needle")
    assert not system.has(SETTINGS)
    assert not system.has(ENABLED)

    system.run("dpkg", "--install", DEB)
    with _start_as_the_unit_does(system) as server:
        server.assert_terminal_shows(REQUEST_ID, JOURNEY_TEXTS)


def test_upgrade_keeps_the_settings_and_a_disabled_service(system: Overlay) -> None:
    system.run("dpkg", "--install", DEB)
    assert system.run("dpkg", "--verify", "needle") == ""
    assert system.has(ENABLED)
    system.run("rm", ENABLED)
    system.write(SETTINGS, FREE_PORTS)

    system.run("dpkg", "--install", DEB)
    assert system.run("cat", SETTINGS) == FREE_PORTS
    assert not system.has(ENABLED)


def test_scripts_ask_systemctl_to_start_restart_and_stop(system: Overlay) -> None:
    system.run("mkdir", "-p", "/run/systemd/system", "/run/bin")
    system.write("/run/bin/systemctl", RECORDING_SYSTEMCTL)
    system.run("chmod", "+x", "/run/bin/systemctl")
    system.run("dpkg", "--install", DEB)
    system.run("dpkg", "--install", DEB)
    system.run("dpkg", "--purge", "needle")
    actions = re.findall(r"\b(start|restart|stop) needle", system.run("cat", "/run/calls"))
    assert actions == ["start", "restart", "stop"]


def test_systemd_accepts_the_unit(system: Overlay) -> None:
    system.run("dpkg", "--install", DEB)
    system.run(require("systemd-analyze"), "verify", UNIT)


def test_lintian_finds_no_error() -> None:
    # A program is packed as it is given, also a debug build with its symbols.
    allowed = "--suppress-tags=unstripped-binary-or-object"
    run(require("lintian"), "--fail-on=error", allowed, package(".deb"))


def _start_as_the_unit_does(system: Overlay) -> AbstractContextManager[Server]:
    # The packaged settings may set the same keys.
    others = re.sub(r"(?m)^(http|otlp_\w+) = .*", "", system.run("cat", SETTINGS))
    system.write(SETTINGS, FREE_PORTS + others)
    program, *arguments = system.run("sed", "-n", "s/^ExecStart=//p", UNIT).split()
    return serving([*system.enter, program], *arguments)
