"""Starts Firefox and WebKit, and sends them commands of WebDriver.

Firefox takes these commands over its own protocol, Marionette, and so needs no driver. Both
browsers get a proxy that refuses connections, so they reach nothing but loopback.
"""

import json
import os
import signal
import socket
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from commands import ENVIRONMENT, WAIT_S, Argument, poll
from processes import is_listening

# The value of a command.
Json = Any
# Sends a command with its parameters, and returns its value.
Driver = Callable[[str, dict[str, Any]], Json]

# The path of each command in WebDriver over HTTP, by its name in Marionette.
PATHS = {
    "Navigate": "url",
    "ExecuteScript": "execute/sync",
    "PerformActions": "actions",
    "SetWindowRect": "window/rect",
}

FIREFOX_OFF = [
    "app.normandy.enabled",
    "app.update.enabled",
    "datareporting.healthreport.uploadEnabled",
    "messaging-system.rsexperimentloader.enabled",
    "network.captive-portal-service.enabled",
    "network.connectivity-service.enabled",
    "network.proxy.allow_bypass",
    "network.proxy.failover_direct",
    "toolkit.telemetry.enabled",
]


@contextmanager
def firefox(home: Path) -> Iterator[Driver]:
    """Run Firefox until the block ends."""
    with _refusing_port() as proxy_port:
        preferences: dict[str, object] = dict.fromkeys(FIREFOX_OFF, False)
        preferences |= {"marionette.port": 0, "network.proxy.type": 1}
        for scheme in ("http", "ssl"):
            preferences[f"network.proxy.{scheme}"] = "127.0.0.1"
            preferences[f"network.proxy.{scheme}_port"] = proxy_port
        lines = (f'user_pref("{name}", {json.dumps(to)});\n' for name, to in preferences.items())
        (home / "user.js").write_text("".join(lines))

        with _running(home, "firefox-esr", "--headless", "--marionette", "--profile", home):
            file = home / "MarionetteActivePort"
            port = poll("the port of Firefox", lambda: file.read_text() if file.exists() else None)
            with socket.create_connection(("127.0.0.1", int(port)), WAIT_S) as connection:
                yield _marionette(connection)


def _marionette(connection: socket.socket) -> Driver:
    """Begin a session. Each message is its length, a colon, and JSON."""
    stream = connection.makefile("rb")

    def receive() -> Json:
        length = b""
        while (byte := stream.read(1)) != b":":
            assert byte, "Firefox has closed the connection"
            length += byte
        return json.loads(stream.read(int(length)))

    def send(command: str, parameters: dict[str, Any]) -> Json:
        message = json.dumps([0, 0, f"WebDriver:{command}", parameters]).encode()
        connection.sendall(b"%d:%s" % (len(message), message))
        _, _, error, result = receive()
        assert error is None, f"{command}: {error}"
        return result.get("value")

    # Firefox greets first.
    receive()
    send("NewSession", {})
    return send


@contextmanager
def webkit(home: Path) -> Iterator[Driver]:
    """Run WebKit on a display of its own until the block ends."""
    # The driver cannot choose a port itself.
    with _refusing_port() as port:
        driver = ["xvfb-run", "--auto-servernum", "WebKitWebDriver", f"--port={port}"]

    with _refusing_port() as proxy_port, _running(home, *driver):
        poll("the driver of WebKit", lambda: is_listening(port))
        address = f"127.0.0.1:{proxy_port}"
        proxy = {
            "proxyType": "manual",
            "httpProxy": address,
            "sslProxy": address,
            "noProxy": ["127.0.0.1"],
        }
        session = _post(port, "/session", {"capabilities": {"alwaysMatch": {"proxy": proxy}}})
        prefix = f"/session/{session['sessionId']}"
        yield lambda command, parameters: _post(port, f"{prefix}/{PATHS[command]}", parameters)


def _post(port: int, path: str, body: dict[str, Any]) -> Json:
    connection = HTTPConnection("127.0.0.1", port, timeout=WAIT_S)
    try:
        connection.request("POST", path, json.dumps(body), {"content-type": "application/json"})
        response = connection.getresponse()
        value = json.load(response)["value"]
    finally:
        connection.close()
    assert response.status == 200, f"{path}: {value}"
    return value


@contextmanager
def _refusing_port() -> Iterator[int]:
    """Hold a port on which nobody listens."""
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield held.getsockname()[1]


@contextmanager
def _running(home: Path, *command: Argument) -> Iterator[None]:
    """Run a program and its children until the block ends. Their files stay in `home`."""
    variables = {
        "PATH": ENVIRONMENT["PATH"],
        "HOME": str(home),
        "TMPDIR": str(home),
        "LC_ALL": "C",
        "WEBKIT_DISABLE_COMPOSITING_MODE": "1",
    }
    process = subprocess.Popen(command, env=variables, start_new_session=True)
    try:
        yield
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGTERM)
        process.wait(WAIT_S)
