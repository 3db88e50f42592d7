"""Compares answers with recorded ones, and applies `corrected.toml`.

A place is the path to a value in an answer, with dots between keys and positions.
"""

from __future__ import annotations

import json
import math
from collections.abc import Iterator
from dataclasses import dataclass

import tomllib

from answers import Json
from cases import HERE

ABSENT = "<absent>"
SHOWN_CHARACTERS_MAX = 600


@dataclass
class Difference:
    place: str
    recorded: Json
    found: Json


@dataclass
class Correction:
    """An entry of `corrected.toml`. `value` is JSON."""

    release: str
    case: str
    place: str
    value: str
    reason: str
    scenarios: list[str] | None = None


def differences(recorded: Json, found: Json, place: str = "") -> Iterator[Difference]:
    """Yields each place at which `found` lacks a recorded value, or has another value or type."""
    prefix = f"{place}." if place else ""
    if type(recorded) is not type(found):
        yield Difference(place, recorded, found)
    elif isinstance(recorded, dict):
        for key, value in recorded.items():
            yield from differences(value, found.get(key, ABSENT), prefix + key)
    elif isinstance(recorded, list) and len(recorded) == len(found):
        for at, value in enumerate(recorded):
            yield from differences(value, found[at], f"{prefix}{at}")
    elif isinstance(recorded, float):
        # The last digits of a sum depend on the order of the records.
        if not math.isclose(recorded, found, rel_tol=1e-12):
            yield Difference(place, recorded, found)
    elif recorded != found:
        yield Difference(place, recorded, found)


def read_corrections() -> list[Correction]:
    entries = tomllib.loads((HERE / "corrected.toml").read_text(encoding="utf-8"))
    return [Correction(**entry) for entry in entries.get("corrected", [])]


class Report:
    """Collects the failures of one release. It lists a repeated failure once."""

    def __init__(self, release: str, corrections: list[Correction]) -> None:
        self.release = release
        self.corrections = [entry for entry in corrections if entry.release == release]
        self.cases: set[tuple[str, str]] = set()
        self.failures: dict[str, list[str]] = {}
        self.compared = 0

    def fail(self, text: str, scenario: str) -> None:
        self.failures.setdefault(text, []).append(scenario)

    def compare(self, case: str, recorded: Json, found: Json, scenario: str) -> bool:
        """Notes each uncorrected difference and each stale correction of a case.

        Returns whether the case passes.
        """
        self.compared += 1
        self.cases.add((case, scenario))
        entries = [
            entry
            for entry in self.corrections
            if entry.case == case and scenario in (entry.scenarios or [scenario])
        ]
        changes = list(differences(recorded, found))
        # With another status, the rest of the answer is not comparable.
        if any(change.place in ("status", "exit") for change in changes):
            changes = [Difference("", recorded, found)]
        texts = []
        for change in changes:
            entry = next((entry for entry in entries if entry.place == change.place), None)
            if entry:
                entries.remove(entry)
            if not entry or any(differences(json.loads(entry.value), change.found)):
                texts.append(self.describe(case, change))
            elif not entry.reason.strip():
                texts.append(f"{case}\n  the correction of `{entry.place}` has no reason")
        for text in [*texts, *map(stale, entries)]:
            self.fail(text, scenario)
        return not texts and not entries

    def check_unused(self, scenarios: list[str]) -> None:
        """Notes each correction whose scenario has ended without running its case."""
        for entry in self.corrections:
            for scenario in entry.scenarios or []:
                if scenario in scenarios and (entry.case, scenario) not in self.cases:
                    self.fail(stale(entry), scenario)

    def describe(self, case: str, change: Difference) -> str:
        """Returns the message for a difference. It ends with an entry for `corrected.toml`."""
        recorded = json.dumps(change.recorded, ensure_ascii=False)
        found = json.dumps(change.found, ensure_ascii=False)
        value = json.dumps(found, ensure_ascii=False) if "'" in found else f"'{found}'"
        return f"""{case}
  at        {change.place or "the whole answer"}
  recorded  {recorded[:SHOWN_CHARACTERS_MAX]}
  found     {found[:SHOWN_CHARACTERS_MAX]}
  If the recorded result is right, the program must keep it, even if the new one is better.
  If the recorded result is wrong, add this to tests/compat/corrected.toml, with the reason:

[[corrected]]
release = "{self.release}"
case = {json.dumps(case, ensure_ascii=False)}
place = {json.dumps(change.place, ensure_ascii=False)}
value = {value}
reason = \"\""""

    def show(self) -> bool:
        """Prints all failures, and returns whether there are none."""
        for text, scenarios in self.failures.items():
            print(f"--- {self.release}, {', '.join(dict.fromkeys(scenarios))}: {text}\n")
        print(f"{self.release}: {self.compared} answers, {len(self.failures)} differences")
        return not self.failures


def stale(entry: Correction) -> str:
    return f"{entry.case}\n  the correction of `{entry.place}` matches no difference: remove it"
