"""Compares the answers of a program with those of the recorded releases.

    replay.py PROGRAM [folder] [backup] [cluster] [fresh]
    replay.py --at ADDRESS FOLDER/FILE.jsonl

The last release has `answers.jsonl`. Earlier ones have `contents.jsonl`, which only says what
their files contain. The second form sends the requests of an older recording to a running server.
"""

from __future__ import annotations

import json
import shutil
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

from answers import Answer, masked
from api_client import Client
from cases import HERE, SCENARIOS, Case, read_cases
from commands import run
from differences import Report, read_corrections
from driver import Driver
from postgres import temporary_postgres, tool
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
                run(
                    tool("psql"),
                    catalog,
                    "-Xq",
                    "-vON_ERROR_STOP=1",
                    "-f",
                    self.folder / "catalog.sql",
                )
            self.play(driver, scenario, SCENARIOS[scenario])


@contextmanager
def scratch_driver(program: str, is_cluster: bool) -> Iterator[Driver]:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory())).resolve()
        catalog = stack.enter_context(temporary_postgres("needle")).url if is_cluster else ""
        processes = stack.enter_context(closing(Program(program, folder, catalog)))
        yield stack.enter_context(closing(Driver(processes)))


def copy_private(source: Path, target: Path) -> None:
    """Copies a folder, with the permissions that the program gives its files."""
    shutil.copytree(source, target, copy_function=shutil.copyfile)
    for path in [target, *target.rglob("*")]:
        path.chmod(0o700 if path.is_dir() else 0o600)


def replay_release(program: str, file: Path, scenarios: list[str]) -> bool:
    folder, answers = file.parent, read_answers(file)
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
    """Replays a file whose lines each have a request and its answer."""
    report = Report(file.parent.name, [])
    for exchange in map(json.loads, file.read_bytes().splitlines()):
        client = Client(address, {"authorization": f"Bearer {exchange['token']}"})
        found = client.request(exchange["method"], exchange["path"])
        recorded = {"status": exchange["status"], "body": exchange["body"]}
        report.compare(exchange["path"], recorded, found, file.stem)
    return report.show() and report.compared > 0


def read_answers(file: Path) -> dict[str, Answer]:
    return dict(map(json.loads, file.read_bytes().splitlines()))


def check_corrections(last: Path) -> None:
    """Exits if a correction names another release than the last, or an unknown case or scenario."""
    names = read_answers(last)
    for entry in read_corrections():
        is_known = entry.case in names and set(entry.scenarios or []) <= SCENARIOS.keys()
        if entry.release != last.parent.name or not is_known:
            sys.exit(f"corrected.toml: not a case of the last release, so remove it: {entry}")


def main(arguments: list[str]) -> bool:
    if len(arguments) == 3 and arguments[0] == "--at":
        return replay_requests(arguments[1], HERE / arguments[2])
    scenarios = arguments[1:] or list(SCENARIOS)
    if not arguments or not set(scenarios) <= SCENARIOS.keys():
        sys.exit(__doc__)
    [last] = HERE.glob("*/answers.jsonl")
    check_corrections(last)
    results = [replay_release(arguments[0], last, scenarios)]
    if saved := [scenario for scenario in scenarios if scenario in SAVED]:
        for file in sorted(HERE.glob("*/contents.jsonl")):
            results.append(replay_release(arguments[0], file, saved))
    return all(results)


if __name__ == "__main__":
    sys.exit(not main(sys.argv[1:]))
