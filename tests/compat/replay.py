"""Compares the answers of a program with those of each recorded release.

    replay.py PROGRAM [folder] [backup] [cluster] [fresh]
    replay.py --at ADDRESS RELEASE/FILE.jsonl

The second form sends the requests of a release without `answers.jsonl` to a running server.
"""

from __future__ import annotations

import json
import shutil
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import catalog_server
from answers import Answer, masked
from api_client import Client
from cases import HERE, SCENARIOS, Case, read_cases
from differences import Report, read_corrections
from driver import Driver
from program import Program

# The saved folders that a scenario begins with.
SAVED = {"folder": ["data", "backup"], "backup": ["backup"], "cluster": ["store"]}
# This file has the path of the data folder. A release saves it with the variable `${folder}`.
BACKUP_SOURCE = "backup/_needle/backup-source"


@dataclass
class Release:
    """Compares answers with those of a release. While recording, it keeps each first answer."""

    folder: Path
    answers: dict[str, Answer]
    report: Report
    is_recording: bool = False

    def play(self, driver: Driver, scenario: str, sections: str) -> None:
        """Runs the cases of some sections. A replay skips the cases that the release lacks."""
        cases = read_cases()
        for section in sections.split():
            for case in cases:
                is_wanted = case.section == section and case.words("on") in ([], [driver.kind])
                if is_wanted and (self.is_recording or case.name in self.answers):
                    self.check(driver, case, scenario)

    def check(self, driver: Driver, case: Case, scenario: str) -> None:
        try:
            found = driver.answer(case)
        except Exception as error:
            error.add_note(f"in the scenario {scenario}, at {case.name}")
            raise
        recorded = masked(self.answers.setdefault(case.name, found), case.words("varies"))
        if not self.report.compare(case.name, recorded, found, scenario) and driver.messages:
            print(f"{case.name} wrote:\n{driver.messages}")

    def replay(self, program: str, scenario: str) -> None:
        with scratch_driver(program, scenario == "cluster") as driver:
            for name in SAVED.get(scenario, []):
                copy_private(self.folder / name, driver.folder / name)
                driver.variables = json.loads((self.folder / f"{driver.kind}.json").read_bytes())
            if (source := driver.folder / BACKUP_SOURCE).exists():
                source.write_text(driver.expand(source.read_text()))
            if catalog := driver.program.catalog:
                catalog_server.load(catalog, self.folder / "catalog.sql")
            self.play(driver, scenario, SCENARIOS[scenario])


@contextmanager
def scratch_driver(program: str, is_cluster: bool) -> Iterator[Driver]:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory())).resolve()
        catalog = stack.enter_context(catalog_server.empty_catalog()) if is_cluster else ""
        processes = stack.enter_context(closing(Program(program, folder, catalog)))
        yield stack.enter_context(closing(Driver(processes)))


def copy_private(source: Path, target: Path) -> None:
    """Copies a folder, with the permissions that the program gives its files."""
    shutil.copytree(source, target, copy_function=shutil.copyfile)
    for path in [target, *target.rglob("*")]:
        path.chmod(0o700 if path.is_dir() else 0o600)


def replay_release(program: str, folder: Path, scenarios: list[str]) -> bool:
    answers = read_answers(folder)
    report = Report(folder.name, read_corrections())
    for name in answers.keys() - {case.name for case in read_cases()}:
        report.fail(f"{name}\n  is recorded, and missing in cases.txt", "all")
    try:
        for scenario in scenarios:
            Release(folder, answers, report).replay(program, scenario)
        report.check_unused(scenarios)
    finally:
        is_same = report.show()
    return is_same


def replay_requests(address: str, file: Path) -> bool:
    report = Report(file.parent.name, read_corrections())
    for name, exchange in read_requests(file).items():
        client = Client(address, {"authorization": f"Bearer {exchange['token']}"})
        found = client.request(exchange["method"], exchange["path"])
        recorded = {"status": exchange["status"], "body": exchange["body"]}
        report.compare(name, recorded, found, file.stem)
    report.check_unused([file.stem])
    return report.show() and report.compared > 0


def read_requests(file: Path) -> dict[str, Answer]:
    """Reads a file whose lines each have a request and its answer, and names these cases."""
    exchanges = map(json.loads, file.read_bytes().splitlines())
    return {f"{number}: {it['path']}": it for number, it in enumerate(exchanges, 1)}


def read_answers(folder: Path) -> dict[str, Answer]:
    return dict(map(json.loads, (folder / "answers.jsonl").read_bytes().splitlines()))


@cache
def case_names(release: str) -> set[str]:
    names: set[str] = set()
    for file in (HERE / release).glob("*.jsonl"):
        is_answers = file.name == "answers.jsonl"
        names.update(read_answers(file.parent) if is_answers else read_requests(file))
    return names


def check_corrections() -> None:
    """Exits if a correction names an unknown release, case or scenario."""
    for entry in read_corrections():
        names = case_names(entry.release)
        if entry.case not in names or not set(entry.scenarios or []) <= SCENARIOS.keys():
            sys.exit(f"corrected.toml: unknown release, case or scenario: {entry}")


def main(arguments: list[str]) -> bool:
    check_corrections()
    if len(arguments) == 3 and arguments[0] == "--at":
        return replay_requests(arguments[1], HERE / arguments[2])
    scenarios = arguments[1:] or list(SCENARIOS)
    if not arguments or not set(scenarios) <= SCENARIOS.keys():
        sys.exit(__doc__)
    folders = sorted(file.parent for file in HERE.glob("*/answers.jsonl"))
    if not folders:
        sys.exit("tests/compat has no recorded release")
    results = [replay_release(arguments[0], folder, scenarios) for folder in folders]
    return all(results)


if __name__ == "__main__":
    sys.exit(not main(sys.argv[1:]))
