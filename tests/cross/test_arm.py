"""Uses the program for Arm Linux under qemu. Its answers must equal those on x86_64."""

import json
import os
import shutil
from pathlib import Path

import pytest

import elf
from commands import REPOSITORY, run
from server import JOURNEY_TEXTS, REQUEST_ID, Server, serving

ARM_PROGRAM = os.environ["ARM_PROGRAM"]
NATIVE = [os.environ["PROGRAM"]]
# qemu cannot start another Arm program. With this variable, the server does not restart itself.
QEMU = ["env", "NEEDLE_STARTED_AGAIN=1", "qemu-aarch64", "-L", "/usr/aarch64-linux-gnu"]
ARM = [*QEMU, ARM_PROGRAM]

SAMPLES = REPOSITORY / "docs/samples/logs"
ALL_TIME = ["--since=2020-01-01", "--json"]
QUESTIONS = [
    ["grep", "*", "--limit=100000", *ALL_TIME],
    ["grep", "placed", "--limit=100000", *ALL_TIME],
    ["grep", "/rece.ved/ item>500", "--limit=100000", *ALL_TIME],
    ["grep", "* | count(), max(item) by service | sort service", *ALL_TIME],
    ["trace", "6513270e269e0d37", "--json"],
    ["trace", REQUEST_ID, "--json"],
]


def answers(server: Server) -> list[object]:
    """Ask the questions. Leave out what depends on the time of the question."""
    texts = [run(*NATIVE, *question, "--url", server.url) for question in QUESTIONS]
    found = [json.loads(line) for text in texts for line in text.splitlines()]
    return [{**answer, "completeness": None} for answer in found]


def test_it_is_for_arm_and_needs_only_the_glibc_of_the_packages() -> None:
    needs = elf.read_requirements(Path(ARM_PROGRAM).read_bytes())
    assert (needs.architecture, str(needs.version)) == ("aarch64", "2.28")


# Kernels for Arm have pages of these sizes ("Memory Layout on AArch64 Linux").
@pytest.mark.parametrize("page_bytes", [4096, 16384, 65536])
def test_it_shows_a_journey_from_files(page_bytes: int) -> None:
    question = ["trace", "6513270e269e0d37", "--file", str(SAMPLES)]
    journey = run(*QEMU, "-p", str(page_bytes), ARM_PROGRAM, *question)
    assert "order placed" in journey
    assert journey == run(*NATIVE, *question)


@pytest.mark.parametrize(("writer", "reader"), [(NATIVE, ARM), (ARM, NATIVE)], ids=["to", "from"])
def test_a_folder_moves_between_the_processors(
    tmp_path: Path, writer: list[str], reader: list[str]
) -> None:
    with serving("--data", tmp_path / "data", needle=writer) as server:
        run(*writer, "send", "--url", server.url, SAMPLES)
        run(*writer, "flush", "--merge", "--url", server.url)
        server.send_request()
        server.assert_terminal_shows(REQUEST_ID, JOURNEY_TEXTS)
        written = answers(server)
        # This copy has the last request only in its write-ahead log.
        shutil.copytree(tmp_path / "data", tmp_path / "copy")

    for folder in ("data", "copy"):
        run(*reader, "check", "--data", tmp_path / folder)
        with serving("--data", tmp_path / folder, needle=reader) as server:
            run(*reader, "flush", "--url", server.url)
            assert answers(server) == written
