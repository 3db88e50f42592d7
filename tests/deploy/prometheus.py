"""Reads the rules and the dashboard, and asks a Prometheus."""

import json
from urllib.parse import urlencode

import yaml

from machine import DEPLOY, Json, fetch

RULE_FILE = DEPLOY / "prometheus/rules.yaml"
RULES = {it["alert"]: it for it in yaml.safe_load(RULE_FILE.read_text())["groups"][0]["rules"]}
DASHBOARD = json.loads((DEPLOY / "grafana/dashboard.json").read_text())
PANEL_QUERIES = [
    target["expr"].replace("$job", "needle").replace("$__rate_interval", "1m")
    for panel in DASHBOARD["panels"]
    for target in panel.get("targets", [])
]


def ask(url: str, route: str, **parameters: str) -> Json:
    """Return the data of an answer of the API."""
    status, body = fetch(f"{url}/api/v1/{route}?{urlencode(parameters)}")
    assert status == 200, f"{parameters}: {body}"
    return json.loads(body)["data"]
