"""Removes the paths, names and ports of the machine from exports in OTLP JSON."""

import getpass
import re
import socket
from dataclasses import astuple

from ports import Ports
from server import Json

HOST = "node-1"
# The attributes that get a fixed value.
FIXED_VALUES = {
    "host.name": HOST,
    "host.id": "5d1c0f6e8b7a4c39a2e4f0b6d8c17e53",
    "process.owner": "app",
}
# An absolute path that is no part of a URL.
ABSOLUTE_PATH = re.compile(r"(?:(?<![\w./:>-])|(?<=file://))/[\w.@-]+(?:/[\w.@-]*)*")
# A recording has no other paths: its neutral folders, and the routes of the servers.
KNOWN_PATH = re.compile(r"/(app|usr/local|latest|login|products|quote|rates|v1)(/|$)")


class Scrubber:
    """The replacements for one run."""

    def __init__(self, folders: dict[str, str], ports: Ports) -> None:
        """Map each of the folders to its neutral name, and the ports to the usual ones."""
        # A folder may lie in another one.
        self._folders = sorted(folders.items(), key=lambda pair: -len(pair[0]))
        self._ports = dict(zip(map(str, astuple(ports)), map(str, astuple(Ports()))))
        self._host = _word(socket.gethostname())

    def scrub(self, export: Json) -> Json:
        """Return a copy of an export, or of an object in it, with all replacements."""
        key = export.get("key", "")
        if key in FIXED_VALUES:
            return {"key": key, "value": {"stringValue": FIXED_VALUES[key]}}
        if key.endswith(".port"):
            ((kind, port),) = export["value"].items()
            # Python writes an integer as a string, and Node.js as a number.
            usual = type(port)(self._ports.get(str(port), port))
            return {"key": key, "value": {kind: usual}}
        return {name: self._scrub_value(value) for name, value in export.items()}

    def _scrub_value(self, value: object) -> object:
        if isinstance(value, dict):
            return self.scrub(value)
        if isinstance(value, list):
            return [self._scrub_value(item) for item in value]
        return self._scrub_text(value) if isinstance(value, str) else value

    def _scrub_text(self, text: str) -> str:
        for folder, neutral in self._folders:
            text = text.replace(folder, neutral)
        text = re.sub(r"(?<=:)\d+\b", lambda port: self._ports.get(port[0], port[0]), text)
        # The host of PostgreSQL, Redis and the model stays, whatever the machine is called.
        return self._host.sub(lambda host: host[0] if host[0] == "localhost" else HOST, text)


def leftover_paths(value: object) -> set[str]:
    """Find the absolute paths in a JSON value that may belong to a machine."""
    paths = (path for text in _texts(value) for path in ABSOLUTE_PATH.findall(text))
    return {path for path in paths if not KNOWN_PATH.match(path)}


def leftover_names(value: object) -> set[str]:
    """Find the names of this host and this user in a JSON value."""
    names = {socket.gethostname(), getpass.getuser()} - {"localhost", HOST, *FIXED_VALUES.values()}
    texts = set(_texts(value))
    return {name for name in names if any(map(_word(name).search, texts))}


def _word(text: str) -> "re.Pattern[str]":
    return re.compile(rf"\b{re.escape(text)}\b")


def _texts(value: object) -> list[str]:
    if isinstance(value, dict):
        return _texts(list(value.values()))
    if isinstance(value, list):
        return [text for item in value for text in _texts(item)]
    return [value] if isinstance(value, str) else []
