"""Saves what a released program writes and answers: `record.py PROGRAM`.

The new folder of `tests/compat` has the name of the program's commit. Its tokens open nothing but
its own files.
"""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from answers import Answer
from cases import HERE, SCENARIOS, content_cases
from commands import run
from differences import Report
from gaps import gaps_of
from postgres import tool
from replay import BACKUP_SOURCE, Release, read_answers, scratch_driver
from saved_files import machine_details, missing_formats

# These files belong to a process, and hold no data.
LOCAL_FILES = ["*lock", "*-shm"]


def save(program: str, release: Release, is_cluster: bool) -> None:
    """Runs the section `fill`, and copies what the program has written to the release."""
    with scratch_driver(program, is_cluster) as driver:
        release.play(driver, "recording", "setup fill")
        for name in ["store"] if is_cluster else ["data", "backup"]:
            ignored = shutil.ignore_patterns(*LOCAL_FILES)
            shutil.copytree(driver.folder / name, release.folder / name, ignore=ignored)
        if is_cluster:
            dump = dump_catalog(driver.program.catalog)
            (release.folder / "catalog.sql").write_text(dump, encoding="utf-8")
        else:
            source = release.folder / BACKUP_SOURCE
            source.write_text(source.read_text().replace(str(driver.folder), "${folder}"))
        variables = json.dumps(driver.variables, indent=2)
        (release.folder / f"{driver.kind}.json").write_text(variables + "\n")


def dump_catalog(catalog: str) -> str:
    """Returns the statements that fill a database, without comments and commands of psql."""
    lines = run(tool("pg_dump"), "--inserts", "--no-owner", catalog).splitlines(keepends=True)
    return "".join(line for line in lines if not line.startswith(("--", "\\", "\n")))


def keep_only_contents(file: Path) -> None:
    """Reduces the answers of an earlier release to those that show what its files contain."""
    answers = read_answers(file)
    kept = {case.name: answers[case.name] for case in content_cases() if case.name in answers}
    write_answers(file.with_name("contents.jsonl"), kept)
    file.unlink()


def write_answers(file: Path, answers: dict[str, Answer]) -> None:
    lines = [json.dumps(entry, ensure_ascii=False) + "\n" for entry in answers.items()]
    file.write_text("".join(lines), encoding="utf-8")


def record(program: str, folder: Path) -> bool:
    """Fills a folder. Each scenario must then give the answers of the first that has the case."""
    release = Release(folder, {}, Report(folder.name, []), is_recording=True)
    try:
        save(program, release, is_cluster=False)
        save(program, release, is_cluster=True)
        for scenario in SCENARIOS:
            release.replay(program, scenario)
    finally:
        write_answers(folder / "answers.jsonl", release.answers)
    for problem in [*missing_formats(folder), *machine_details(folder)]:
        release.report.fail(problem, "recording")
    return release.report.show()


def main(program: str) -> None:
    if not shutil.which(program):
        sys.exit(f"{program} is not an executable file: name a built needle")
    version = subprocess.check_output([program, "--version"], text=True)
    commit = re.search(r"\b[0-9a-f]{7,}\b", version)
    if not commit:
        sys.exit(f"`{version.strip()}` names no commit: record a released program")
    target = HERE / commit[0][:7]
    if target.exists():
        sys.exit(f"{target} exists: a release is recorded once")
    if missing := gaps_of(program):
        sys.exit("\n".join(missing))
    draft = Path(tempfile.mkdtemp()) / target.name
    draft.mkdir()
    if not record(program, draft):
        sys.exit(f"nothing is saved: the draft is in {draft}")
    for file in HERE.glob("*/answers.jsonl"):
        keep_only_contents(file)
    shutil.move(draft, target)
    draft.parent.rmdir()
    print(f"saved {target}: now remove the entries of corrected.toml")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
