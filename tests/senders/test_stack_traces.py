"""Sends Java's stack traces line by line, with Docker's log drivers and as the Collector does."""

import re
from collections import Counter
from collections.abc import Iterator

import pytest

from chain import PROGRAMS, REQUESTS
from collector import send_pod_lines
from commands import TOOLS, poll, run
from processes import free_ports
from server import Server, serving

SERVICE = "orders"
# All their lines fit into the default buffer of a UDP socket.
REQUEST_IDS = [request.id for request in REQUESTS[:3]]
JARS = [f"/usr/share/java/{name}.jar" for name in ("logback-classic", "logback-core", "slf4j-api")]
# The options of docs/sdks-and-shippers.md. URL and ADDRESS stand for the server.
DRIVER_OPTIONS = {
    "splunk": "splunk-url=URL splunk-token=none splunk-verify-connection=false tag={{.Name}}",
    "syslog": "syslog-address=tcp://ADDRESS syslog-format=rfc5424micro tag={{.Name}}",
    "gelf": "gelf-address=udp://ADDRESS",
    "fluentd": "fluentd-address=ADDRESS fluentd-sub-second-precision=true",
    # Without the second option, the driver sends whole seconds.
    "fluentd-default": "fluentd-address=ADDRESS",
}
LISTENER_FLAGS = {"syslog": "--syslog", "gelf": "--gelf", "fluentd": "--forward"}


@pytest.fixture(scope="module")
def output() -> str:
    java = ["java", "-Duser.timezone=UTC", "-cp", ":".join(JARS)]
    return run(*java, PROGRAMS / "Orders.java", *REQUEST_IDS)


@pytest.fixture(scope="module", params=[*DRIVER_OPTIONS, "collector"])
def needle(request: pytest.FixtureRequest, output: str) -> Iterator[Server]:
    sender = request.param
    driver = sender.removesuffix("-default")
    address = f"127.0.0.1:{free_ports(1)[0]}"
    flags = [LISTENER_FLAGS[driver], address] if driver in LISTENER_FLAGS else []

    with serving(*flags) as server:
        if sender == "collector":
            send_pod_lines(server, SERVICE, output.splitlines())
        else:
            options = DRIVER_OPTIONS[sender].replace("URL", server.url).replace("ADDRESS", address)
            run(TOOLS / "log-driver", driver, SERVICE, *options.split(), stdin=output)
        poll("the last line", lambda: server.count("stopped") > 0)
        yield server


def test_each_line_is_stored_once_with_its_service(needle: Server, output: str) -> None:
    stored = needle.output("grep", "-o", "line", "--limit=0", "--service", SERVICE)
    assert Counter(stored.splitlines()) == Counter(output.splitlines())


def test_a_journey_has_each_line_of_its_stack_trace(needle: Server, output: str) -> None:
    # Only the first line of an event begins with a time.
    events = re.split(r"\n(?=\d)", output)
    for request_id in REQUEST_IDS:
        (written,) = (event.splitlines() for event in events if request_id in event)
        shown = needle.output("trace", "-o", "line", request_id).splitlines()
        assert shown == written, f"the journey has {len(shown)} of {len(written)} lines"


def test_the_exception_is_one_error_group(needle: Server) -> None:
    groups = needle.get("errors")["groups"]
    counts = [(group["type"], group["count"], group["requests"]) for group in groups]
    assert counts == [("java.lang.IllegalStateException", len(REQUEST_IDS), len(REQUEST_IDS))]
    assert "Orders.reserve" in groups[0]["location"]
