"""Asks the HTTP API of a needle server."""

import json
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode
from urllib.request import ProxyHandler, build_opener

from json_server import Json
from processes import TIMEOUT_S


@dataclass(frozen=True)
class Api:
    """The API of one server."""

    url: str

    def get(self, path: str, **parameters: str) -> Json:
        """Return the answer of a route below /api/v1."""
        url = f"{self.url}/api/v1/{path}?{urlencode(parameters)}"
        with build_opener(ProxyHandler({})).open(url, timeout=TIMEOUT_S) as response:
            answer: Json = json.load(response)
        return answer

    def count(self, query: str) -> int:
        """Count the matching records."""
        return int(self.get("count", q=query)["count"])

    def rows(self, query: str) -> list[list[Any]]:
        """Return the table of a query with steps."""
        rows: list[list[Any]] = self.get("aggregate", q=query)["rows"]
        return rows
