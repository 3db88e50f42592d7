"""Reads `cases.txt`. Its head describes the syntax."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

HERE = Path(__file__).resolve().parent
# The sections that each scenario runs, in order.
SCENARIOS = {
    "folder": "setup open state read clients merge state change update",
    "backup": "setup restore open state change",
    "cluster": "setup open state read merge state change",
    "fresh": "setup fill open state merge state read change written program files",
}
SECTIONS = set(" ".join(SCENARIOS.values()).split())
CONTENT_SECTIONS = {"setup", "restore", "open", "state", "merge", "update"}
OPTIONS = {
    *("header", "env", "to", "on", "until", "pages", "first"),
    *("reads", "only", "by", "varies", "keep", "same", "saved"),
}


@dataclass
class Case:
    """A request or a command. `name` identifies its answer in a recording."""

    name: str
    section: str
    line: str
    options: list[tuple[str, str]]
    body: list[str] = field(default_factory=list)

    def values(self, option: str) -> list[str]:
        return [value for name, value in self.options if name == option]

    def value(self, option: str) -> str:
        return next(iter(self.values(option)), "")

    def words(self, option: str) -> list[str]:
        return " ".join(self.values(option)).split()


def read_cases() -> list[Case]:
    cases: list[Case] = []
    section = ""
    shared: list[tuple[str, str]] = []
    seen: Counter[str] = Counter()
    for line in (HERE / "cases.txt").read_text(encoding="utf-8").splitlines():
        word, _, rest = line.strip().partition(" ")
        if not word or word == "#":
            continue
        if line.startswith("["):
            section = line.strip("[]")
            if section not in SECTIONS:
                raise ValueError(f"cases.txt: no scenario runs the section {line}")
        elif word == "|":
            cases[-1].body.append(rest)
        elif line.startswith(" ") and word in OPTIONS:
            (cases[-1].options if section else shared).append((word, rest))
        elif line.startswith(" "):
            raise ValueError(f"cases.txt: unknown option: {line}")
        else:
            name = f"[{section}] {line}"
            seen[name] += 1
            number = f" #{seen[name]}" if seen[name] > 1 else ""
            cases.append(Case(name + number, section, line, list(shared)))
    return cases


def content_cases() -> list[Case]:
    """Returns the cases that show what saved files contain. Every release keeps their answers."""
    return [
        case for case in read_cases() if case.section in CONTENT_SECTIONS or case.values("saved")
    ]
