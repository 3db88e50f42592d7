"""Checks that the recording names no machine."""

import gzip
import json
import socket

import pytest

from ports import Ports
from record import RECORDING, SIGNALS
from scrubber import Scrubber, leftover_names, leftover_paths


@pytest.mark.parametrize("signal", SIGNALS)
def test_the_recording_has_no_path_of_a_machine(signal: str) -> None:
    with gzip.open(RECORDING / f"{signal}.jsonl.gz") as lines:
        assert leftover_paths([json.loads(line) for line in lines]) == set()


@pytest.mark.parametrize("text", ["{}", 'File "{}", line 3', "at run (file://{}:3:1)", "--in={}"])
def test_a_leftover_path_is_found(text: str) -> None:
    path = "/srv/ada/shop/views.py"
    assert leftover_paths({"values": [{"stringValue": text.format(path)}]}) == {path}


def test_folders_host_and_ports_are_replaced() -> None:
    scrubber = Scrubber({"/srv/ada": "/app"}, Ports(redis=40001))
    text = f"/srv/ada/tasks.py of celery@{socket.gethostname()} calls localhost:40001"
    scrubbed = scrubber.scrub({"stringValue": text})
    assert leftover_paths(scrubbed) | leftover_names(scrubbed) == set()
    assert scrubbed["stringValue"].endswith(" calls localhost:6379")
