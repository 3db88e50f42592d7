"""Sends the HTTP requests of a case."""

from __future__ import annotations

import json
import re
from contextlib import closing
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPResponse
from urllib.parse import quote

from answers import Answer, parse, value_at
from program import DEADLINE_SECONDS

FORMS = {"application/json": "json", "text/csv": "csv", "application/vnd.apache.parquet": "parquet"}
RESPONSE_HEADERS = ["allow", "needle-completeness", "needle-repeats", "needle-dropped"]


@dataclass
class Client:
    """Sends requests with the same headers to one address."""

    address: str
    headers: dict[str, str]
    # The form of the responses. Without one, their content type chooses it.
    form: str = ""
    # The number of events to read from a stream.
    events: int = 0

    def request(self, method: str, path: str, body: bytes = b"") -> Answer:
        with closing(HTTPConnection(self.address, timeout=DEADLINE_SECONDS)) as connection:
            connection.request(method, path, body or None, self.headers)
            response = connection.getresponse()
            data = read_body(response, self.events)
        kind = response.getheader("content-type", "")
        answer: Answer = {"status": response.status, "type": kind}
        answer |= {name: value for name in RESPONSE_HEADERS if (value := response.getheader(name))}
        if form := self.form or FORMS.get(kind.partition(";")[0]):
            answer["body"] = parse(form, data)
        return answer

    def pages(self, path: str, key: str) -> Answer:
        """Follows the cursor. Returns the last page, with the items of all pages under `key`."""
        answer = self.request("GET", path)
        while cursor := value_at(answer.get("body"), "next_cursor"):
            page = self.request("GET", f"{path}&cursor={quote(cursor)}")
            if page["status"] == 200:
                page["body"][key] = answer["body"][key] + page["body"][key]
            answer = page
        return answer

    def find(self, query: str) -> Answer:
        """Returns the time and the service of each record that a query matches."""
        answer = self.pages(f"/api/v1/search?q={quote(query)}&order=asc", "records")
        if answer["status"] == 200:
            records = answer["body"]["records"]
            answer["body"] = [f"{it['timestamp']} {it.get('service')}" for it in records]
        return answer

    def table(self, query: str) -> Answer:
        return self.request("GET", f"/api/v1/aggregate?q={quote(query)}")

    def sql(self, query: str) -> Answer:
        self.headers["content-type"] = "application/json"
        return self.request("POST", "/api/v1/sql", json.dumps({"query": query}).encode())


def read_body(response: HTTPResponse, events: int) -> bytes:
    """Reads a whole body, the first events of a stream, or the first message of a WebSocket."""
    if response.status == 101:
        length = response.fp.read(2)[1]
        if length == 126:
            length = int.from_bytes(response.fp.read(2), "big")
        return response.fp.read(length)
    if not events or response.status != 200:
        return response.read()
    data = b""
    while data.count(b"\n\n") < events and (line := response.readline()):
        data += line
    return data


def encoded(target: str) -> str:
    """Percent-encodes a path and the values of its parameters."""
    path, _, query = target.partition("?")
    pairs = [pair.partition("=") for pair in re.split(r"&(?=[\w.\[\]]+=)", query) if pair]
    parameters = "&".join(f"{name}={quote(value)}" for name, _, value in pairs)
    return quote(path) + (f"?{parameters}" if query else "")
