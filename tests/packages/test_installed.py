"""Installs each package, and uses it as a newcomer does."""

import json
import os
import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from commands import REPOSITORY, Argument, attempt, run
from lookup import package, require
from overlay import DEB, overlay
from server import JOURNEY_TEXTS, REQUEST_ID, Server, serving

PACKAGES_WITH_MANUAL = ["tarball", pytest.param("deb", marks=pytest.mark.linux)]
PACKAGES = [*PACKAGES_WITH_MANUAL, "wheel"]
# GitHub's runners have it there too (actions/runner-images, install-chrome.sh for macOS).
CHROME_ON_MACOS = "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome"


@dataclass(frozen=True)
class Installation:
    """An installed package. `enter` stands before a command that is to see its files."""

    enter: list[str]
    prefix: Path

    @property
    def needle(self) -> list[Argument]:
        """The command that starts the program."""
        return [*self.enter, self.prefix / "bin/needle"]


@pytest.fixture(scope="module", params=PACKAGES)
def installed(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Installation]:
    folder = tmp_path_factory.mktemp(request.param)
    enter = ["env", "-i", f"PATH={os.defpath}", f"HOME={folder}"]
    if request.param == "tarball":
        run("tar", "-xzf", package(".tar.gz"), "-C", folder, "--strip-components=1")
        yield Installation(enter, folder)
    elif request.param == "wheel":
        run(sys.executable, "-m", "venv", folder)
        run(folder / "bin/pip", "install", "--no-index", package(".whl"))
        yield Installation(enter, folder)
    else:
        with overlay(folder) as system:
            system.run("dpkg", "--install", DEB)
            yield Installation(system.enter, Path("/usr"))


@pytest.fixture(scope="module")
def server(installed: Installation, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with serving("--data", tmp_path_factory.mktemp("data"), needle=installed.needle) as server:
        server.send_request()
        yield server


@pytest.fixture(scope="module")
def openstack(server: Server) -> tuple[str, list[str]]:
    """Import the data. Return the request that passes the most services, and these services."""
    data = _openstack_folder()
    for path in sorted(data.glob("round_1/*/*")):
        service = f"{path.parent.name}/{path.name.removesuffix('.log.bzip2.out')}"
        server.send(path.read_text("utf-8"), "--service", service, "--timezone", "Europe/Berlin")
    server.send((data / "spans_round_1_otlp.ndjson").read_text("utf-8"))
    return _widest_request(data)


def test_version_names_the_commit(installed: Installation) -> None:
    line = run(*installed.needle, "--version")
    commit = re.escape(os.environ.get("NEEDLE_COMMIT", "")[:12]) or "[0-9a-f]{7,}"
    assert re.fullmatch(rf"needle \S+ \({commit}\)\n", line)
    assert package(".tar.gz").name.startswith(f"needle-{line.split()[1]}-")


def test_licenses_prints_the_notices(installed: Installation) -> None:
    notices = run(*installed.needle, "licenses")
    names = ["Rust standard library", "datafusion", "SQLite", "Zstandard", "react-dom"]
    assert [name for name in names if name not in notices] == []


@pytest.mark.macos
def test_licenses_include_the_crates_for_macos(installed: Installation) -> None:
    assert "security-framework" in run(*installed.needle, "licenses")


def test_manual_pages_open(installed: Installation) -> None:
    man = [*installed.enter, require("man"), "-M", f"{installed.prefix}/share/man"]
    for page in ("needle", "needle-serve", "needle-trace"):
        # mandoc keeps its markup in a pipe (its man(1)): a backspace overstrikes a bold letter.
        assert "SYNOPSIS" in re.sub(".\b", "", run(*man, page))


@pytest.mark.parametrize("installed", PACKAGES_WITH_MANUAL, indirect=True)
def test_the_sample_logs_of_the_readme_give_their_cause(installed: Installation) -> None:
    logs = installed.prefix / "share/doc/needle/docs/samples/logs"
    assert "connection pool exhausted" in attempt(*installed.needle, "why", "--file", logs).stdout


def test_bash_loads_the_completions(installed: Installation) -> None:
    script = installed.prefix / "share/bash-completion/completions/needle"
    run(*installed.enter, require("bash"), "-c", '. "$0" && complete -p needle', script)


def test_terminal_shows_the_journey(server: Server) -> None:
    server.assert_terminal_shows(REQUEST_ID, [*JOURNEY_TEXTS, "card declined"])


def test_browser_shows_the_journey(server: Server) -> None:
    _assert_browser_shows(server, REQUEST_ID, JOURNEY_TEXTS)


def test_the_server_starts_its_program_again_for_sql(server: Server) -> None:
    statement = "SELECT upper(service) FROM logs WHERE service = 'billing'"
    assert "BILLING" in run(*server.needle, "sql", "--url", server.url, statement)


@pytest.mark.public_data
def test_terminal_shows_an_openstack_request(
    server: Server, openstack: tuple[str, list[str]]
) -> None:
    server.assert_terminal_shows(*openstack)


@pytest.mark.public_data
def test_browser_shows_an_openstack_request(
    server: Server, openstack: tuple[str, list[str]]
) -> None:
    _assert_browser_shows(server, *openstack)


@pytest.mark.public_data
@pytest.mark.parametrize("installed", ["tarball"], indirect=True)
def test_the_whole_openstack_folder_gives_a_journey(
    installed: Installation, tmp_path: Path
) -> None:
    """The folder also has dumps that name every request, and whose time is that of the import."""
    data = _openstack_folder()
    request, processes = _widest_request(data)
    projects = sorted({process.split("/")[0] for process in processes})
    with serving("--data", tmp_path, needle=installed.needle) as server:
        flags = ("--url", server.url, "--timezone", "Europe/Berlin")
        sent = attempt(*installed.needle, "send", *flags, data.parent)
        # Two of its files are traces of Zipkin v1. All others are stored.
        assert (sent.returncode, sent.stderr.count("has spans of Zipkin v1")) == (2, 2), sent.stderr
        server.assert_terminal_shows(request, projects)
        _assert_browser_shows(server, request, projects)


def _openstack_folder() -> Path:
    data = Path(os.environ.get("INTEROP_DATA", ""), "openstack/Nova_Test_12")
    if not data.is_dir():
        pytest.skip(f"there is no {data}: set INTEROP_DATA to the folder that holds openstack")
    return data


def _widest_request(data: Path) -> tuple[str, list[str]]:
    requests = json.loads((data / "expected_round_1.json").read_bytes())["requests"]
    widest = max(requests, key=lambda request: len(requests[request]["processes"]))
    return widest, list(requests[widest]["processes"])


def _assert_browser_shows(server: Server, request: str, texts: list[str]) -> None:
    chromium = require(os.environ.get("CHROMIUM", "chromium"), "google-chrome", CHROME_ON_MACOS)
    if not (REPOSITORY / "web/ui/node_modules/playwright-core").is_dir():
        pytest.skip("playwright-core is not installed: run `npm ci` in web/ui")
    variables = [f"CHROMIUM={chromium}", f"NEEDLE_URL={server.url}"]
    run(
        "env", *variables, require("node"), Path(__file__).with_name("journey.mjs"), request, *texts
    )
