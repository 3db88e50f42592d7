"""Finds the Rust tests and their needs in the sources, so that they are known before the build.

A test has the needs of its attribute `#[ignore = "needs NAME"]`, or "needs NAME and NAME", and
those of the rows in `USES` that match it.
"""

import functools
import os
import re
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Use:
    """Gives a need to the tests in a folder or a file."""

    need: str
    path: str
    # A regular expression. It selects the tests that have it in their own code, or in a function
    # of the same file that they call.
    code: str = ""


USES = [
    Use("PostgreSQL", "tests/cluster"),
    # The S3 server is a Python package.
    Use("venv", "tests/cluster", r"\b(Cluster::start|S3::start|on_s3)\b"),
    Use("PgBouncer", "tests/cluster", "PgBouncer::"),
    Use("openssl", "tests/cluster", '"openssl"'),
    Use("venv", "tests/cluster/campaign"),
    Use("PgBouncer", "tests/cluster/campaign"),
    Use("curl", "tests/cluster/campaign"),
    # Of the scripts in web/ui/e2e, only openapi.mjs starts no browser.
    Use("Chromium", "tests/e2e", r'run_script\(\s*"(?!openapi")[\w-]+"'),
    Use("nginx", "tests/e2e", r'run_script\(\s*"proxy"'),
    Use("less", "tests/e2e/terminal.rs", '"less"'),
]

# The attributes of a function, and its name.
FUNCTION = re.compile(r"((?:^ *(?:#\[|//).*\n)+) *(?:async )?fn (\w+)", re.MULTILINE)
IS_TEST = re.compile(r"^ *#\[(?:tokio::)?test\b", re.MULTILINE)
MARK = re.compile(r'^ *#\[ignore = "needs ([^"]+)"\]', re.MULTILINE)
# The indentation, the name and the code of a function, as rustfmt writes it.
BODY = re.compile(r"^( *)(?:pub\S* )?(?:async )?fn (\w+)(?=(.*?)^\1\}$)", re.MULTILINE | re.DOTALL)


@dataclass(frozen=True)
class Test:
    path: Path
    name: str
    needs: tuple[str, ...]

    def full_name(self) -> str:
        """Returns the name with its suite and its modules, as in `e2e::search::words`."""
        parts = self.path.with_suffix("").parts
        modules = [part for part in parts if part not in ("main", "mod")]
        return "::".join([*modules, self.name]).removeprefix("tests::")


@functools.cache
def tests_below(folder: Path) -> list[Test]:
    paths = sorted(Path(os.path.relpath(folder)).rglob("*.rs"))
    return [test for path in paths for test in tests_in(path, path.read_text(encoding="utf-8"))]


def tests_in(path: Path, source: str) -> list[Test]:
    uses = [use for use in USES if path.is_relative_to(use.path)]
    functions = BODY.findall(source) if uses else []
    tests = []
    for attributes, name in FUNCTION.findall(source):
        mark = MARK.search(attributes)
        if mark or IS_TEST.search(attributes):
            marked = mark[1].split(" and ") if mark else []
            code = reachable_code(name, functions)
            used = [use.need for use in uses if re.search(use.code, code)]
            tests.append(Test(path, name, (*marked, *used)))
    return tests


def reachable_code(start: str, functions: list[tuple[str, str, str]]) -> str:
    """Joins the code of a function and of all that it names, also through other functions."""
    names = {start}
    while True:
        code = "".join(body for _, name, body in functions if name in names)
        words = set(re.findall(r"\w+", code))
        if words <= names:
            return code
        names |= words
