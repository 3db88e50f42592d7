"""Turns output into JSON values, and reduces them to what a case promises."""

from __future__ import annotations

import csv
import io
import json
import re
from typing import Any

from cases import Case
from parquet_footer import parquet_columns

# What `json.loads` returns.
Json = Any
# A status or an exit code, some headers, and the output under the key `body`.
Answer = dict[str, Json]

TYPES = {
    bool: "<boolean>",
    int: "<integer>",
    float: "<double>",
    str: "<text>",
    list: "<list>",
    dict: "<object>",
}


def parse(form: str, data: bytes) -> Json:
    """Reads output of a form. What does not have that form is returned as text."""
    try:
        return parquet_columns(data) if form == "parquet" else parse_text(form, data.decode())
    except ValueError:
        return data.decode(errors="replace")


def parse_text(form: str, text: str) -> Json:
    lines = text.splitlines()
    if form == "json":
        return json.loads(text)
    if form == "jsonl":
        return [json.loads(line) for line in lines]
    if form == "csv":
        # A key has the position of its column, so a new column passes only at the end.
        header, *rows = csv.reader(io.StringIO(text))
        keys = [f"{at}:{name}" for at, name in enumerate(header, 1)]
        return [dict(zip(keys, row)) for row in rows]
    if form == "logfmt":
        return [dict(re.findall(r'(\S+?)=("(?:\\.|[^"\\])*"|\S*)', line)) for line in lines]
    if form == "events":
        events = [re.findall(r"(?m)^(\w+): ?(.*)", event) for event in text.split("\n\n")]
        return [{k: json.loads(v) if k == "data" else v for k, v in it} for it in events if it]
    if form == "metric-types":
        return dict(re.findall(r"(?m)^# TYPE (\S+) (\S+)", text))
    if form == "metric-series":
        metrics: dict[str, dict[str, str]] = {}
        for name, labels, value in re.findall(r"(?m)^(\w+)(.*) (\S+)$", text):
            metrics.setdefault(name, {})[labels] = value
        return metrics
    if form == "samples":
        return dict(re.findall(r"(?m)^([^#].*) (\S+)$", text))
    if form == "lines":
        return lines
    raise KeyError(f"unknown form of output: {form}")


def reduced(case: Case, body: Json, variables: dict[str, str]) -> Json:
    """Applies the options `by`, `keep`, `same` and `only`."""
    holder = {"body": body}
    for option in case.values("by"):
        key, _, place = option.partition(" ")
        parent, last = locate(holder, place)
        if parent is not None and isinstance(parent[last], list):
            parent[last] = {str(value_at(item, key)): item for item in parent[last]}
    for kind, option in case.options:
        if kind in ("keep", "same"):
            name, _, place = option.partition(" ")
            parent, last = locate(holder, place)
            if parent is not None and kind == "keep":
                variables[name] = parent[last]
            if parent is not None and parent[last] == variables.get(name):
                parent[last] = f"${{{name}}}"
    return selected(holder["body"], case.words("only") or [""])


def value_at(body: Json, place: str) -> Json:
    """Returns the value at a place of a body, or None."""
    parent, last = locate({"body": body}, place)
    return None if parent is None else parent[last]


def locate(holder: Json, place: str) -> tuple[Json, Json]:
    """Returns the list or object that has a place of the body, and the key in it."""
    parent = holder
    last: Json = "body"
    try:
        for key in filter(None, place.split(".")):
            parent = parent[last]
            last = int(key) if isinstance(parent, list) else key
        parent[last]
    except (LookupError, TypeError, ValueError):
        return None, None
    return parent, last


def selected(value: Json, places: list[str]) -> Json:
    """Keeps only these places. A place has no positions, and applies to each item of a list."""
    if isinstance(value, list):
        return [selected(item, places) for item in value]
    if "" in places or not isinstance(value, dict):
        return value
    steps = [place.partition(".") for place in places]
    below = {key: [rest for first, _, rest in steps if first in (key, "*")] for key in value}
    return {key: selected(value[key], rests) for key, rests in below.items() if rests}


def masked(value: Json, names: list[str], place: str = "") -> Json:
    """Replaces a value by its type if its place, without positions, ends with one of the names."""
    if value is not None and any(place.endswith(f".{name}") for name in names):
        return value if value in TYPES.values() else TYPES[type(value)]
    if isinstance(value, list):
        return [masked(item, names, place) for item in value]
    if isinstance(value, dict):
        return {key: masked(item, names, f"{place}.{key}") for key, item in value.items()}
    return value
