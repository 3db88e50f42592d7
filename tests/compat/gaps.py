"""Lists each route, command, output format, step and function without a case: `gaps.py PROGRAM`."""

from __future__ import annotations

import json
import re
import sys
import tempfile
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from cases import HERE, read_cases
from program import Program

ROOT = HERE.parent.parent

# For each feature, a regular expression that the first line of a case must match.
Patterns = dict[str, str]


def routes() -> Patterns:
    description = json.loads((ROOT / "web/openapi.json").read_bytes())
    patterns = {}
    for path, methods in description["paths"].items():
        route = re.sub(r"\{\w+\}", "[^/?]+", path)
        for method in map(str.upper, methods):
            patterns[f"{method} {path}"] = rf"^{method} {route}($|[? ])"
    return patterns


def commands(program: Program) -> Patterns:
    return {command: rf"^{command}($| )" for command, _ in program.flags() if command != "needle"}


def output_formats(program: Program, command: str) -> Patterns:
    text = program.run([command, "--help"], {}).stdout.decode()
    values = text.partition("-o, --output")[2].partition("[default:")[0]
    names = re.findall(r"(?m)^ +- (\w+):", values)
    return {f"needle {command} -o {name}": rf"^needle {command} .*-o {name}\b" for name in names}


def steps_and_functions() -> Patterns:
    """Reads the tables that the parser looks names up in."""
    source = (ROOT / "query/language/src/steps/names.rs").read_text(encoding="utf-8")
    patterns = {}
    for name, is_call in re.findall(r'entry\(\s*r?"(\w+)(\()?', source):
        if is_call:
            patterns[f"the function {name}"] = rf"^(find|table) .*\b{name}\("
        else:
            patterns[f"the step {name}"] = rf"^(find|table) .*\| {name}\b"
    return patterns


def gaps(groups: dict[str, Patterns], lines: list[str]) -> Iterator[str]:
    """Yields a message for each feature that no line covers, and for each empty group."""
    for group, patterns in groups.items():
        if not patterns:
            yield f"found no {group}: adapt tests/compat/gaps.py"
        for name, pattern in patterns.items():
            if not any(re.search(pattern, line) for line in lines):
                yield f"{name} has no case: add one to tests/compat/cases.txt"


def gaps_of(file: str) -> list[str]:
    with tempfile.TemporaryDirectory() as folder, closing(Program(file, Path(folder))) as program:
        groups = {
            "routes": routes(),
            "commands": commands(program),
            "formats of grep": output_formats(program, "grep"),
            "formats of export": output_formats(program, "export"),
            "steps and functions": steps_and_functions(),
        }
    print(", ".join(f"{len(patterns)} {group}" for group, patterns in groups.items()))
    return list(gaps(groups, [re.sub(r"^as \w+ ", "", case.line) for case in read_cases()]))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit("\n".join(gaps_of(sys.argv[1])) or 0)
