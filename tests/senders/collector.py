"""Stands in for the Collector that reads a pod's file. Debian and conda-forge do not have it.

The form is that of pkg/stanza/docs/operators/container.md in opentelemetry-collector-contrib.
"""

import json
import random
import time

from server import Json, Server

BATCH_LINES = 10
POD_UID = "0b6e1c52-7d3a-4f89-a2c4-91e5d8f7036b"


def send_pod_lines(needle: Server, workload: str, lines: list[str]) -> None:
    """Send each line as the body of an OTLP log without a severity."""
    pod = f"{workload}-7d9f8b6c54-x2x4q"
    resource = {
        "k8s.namespace.name": "shop",
        "k8s.deployment.name": workload,
        "k8s.pod.name": pod,
        "k8s.pod.uid": POD_UID,
        "k8s.container.name": "server",
        "k8s.container.restart_count": "0",
    }
    attributes = {
        "log.file.path": f"/var/log/pods/shop_{pod}_{POD_UID}/server/0.log",
        "log.iostream": "stdout",
        "logtag": "F",
    }
    order = random.Random(1)
    records = [
        {
            "timeUnixNano": str(time.time_ns()),
            "body": {"stringValue": line},
            "attributes": _shuffled(attributes, order),
        }
        for line in lines
    ]

    for start in range(0, len(records), BATCH_LINES):
        batch = {
            "resource": {"attributes": _shuffled(resource, order)},
            "scopeLogs": [{"logRecords": records[start : start + BATCH_LINES]}],
        }
        needle.post("/v1/logs", json.dumps({"resourceLogs": [batch]}))


def _shuffled(values: dict[str, str], order: random.Random) -> list[Json]:
    """List attributes in a changing order, as Go iterates over a map."""
    keys = order.sample(list(values), len(values))
    return [{"key": key, "value": {"stringValue": values[key]}} for key in keys]
