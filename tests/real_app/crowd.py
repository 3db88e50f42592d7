"""Sends the requests of many customers, who do not wait for each other, and those of a scanner."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPResponse
from random import Random
from urllib.parse import urlencode

from commands import WAIT_S
from traffic import (
    CUSTOMERS,
    LOGIN,
    MISSING_PRODUCT,
    OPINIONS,
    POPULAR_PRODUCTS,
    PRODUCT,
    REVIEW,
    ROUND,
)

OPEN_REQUESTS_MAX = 64
MISSING_SHARE = 0.1
SCANNED_PATHS = ["/wp-login.php", "/.env", "/.git/config", "/phpmyadmin/", "/xmlrpc.php"]


@dataclass(frozen=True)
class Demand:
    """How many requests arrive on average."""

    customers_per_s: float
    scans_per_s: float = 0


@dataclass(frozen=True)
class Request:
    """A request to nginx."""

    method: str
    path: str
    headers: dict[str, str]
    form: dict[str, str] | None = None


class Crowd:
    """The visitors of one nginx. The customers share a session."""

    def __init__(self, port: int, seed: int) -> None:
        """Sign in."""
        self._port = port
        self._random = Random(seed)
        self._cookie = self._send(self._sign_in()).headers["Set-Cookie"].split(";")[0]

    def visit(self, demand: Demand, duration_s: float) -> list[int]:
        """Send requests at random times, wait for all answers, and return their statuses."""
        rate = demand.customers_per_s + demand.scans_per_s
        due = time.monotonic()
        end = due + duration_s
        answers = []
        with ThreadPoolExecutor(OPEN_REQUESTS_MAX) as threads:
            while (due := due + self._random.expovariate(rate)) < end:
                time.sleep(max(0, due - time.monotonic()))
                is_scan = self._random.uniform(0, rate) < demand.scans_per_s
                answers.append(
                    threads.submit(self._send, self._scan() if is_scan else self._shop())
                )
            time.sleep(max(0, end - time.monotonic()))
        return [answer.result().status for answer in answers]

    def _shop(self) -> Request:
        route = self._random.choice(ROUND)
        if route == LOGIN:
            return self._sign_in()
        product = self._random.randint(1, POPULAR_PRODUCTS)
        if route == PRODUCT and self._random.random() < MISSING_SHARE:
            product = MISSING_PRODUCT
        path = "/" + route.pattern.replace("<int:id>", str(product))
        form = {"text": self._random.choice(OPINIONS)} if route == REVIEW else None
        return Request(route.method, path, {"Cookie": self._cookie}, form)

    def _sign_in(self) -> Request:
        name = self._random.choice(CUSTOMERS)
        return Request(LOGIN.method, f"/{LOGIN.pattern}", {}, {"name": name, "password": name})

    def _scan(self) -> Request:
        return Request("GET", self._random.choice(SCANNED_PATHS), {"User-Agent": "Mozilla/5.0"})

    def _send(self, request: Request) -> HTTPResponse:
        headers = {"User-Agent": "shop-app/5.1", **request.headers}
        body = None
        if request.form:
            headers["Content-Type"] = "application/x-www-form-urlencoded"
            body = urlencode(request.form)
        with closing(HTTPConnection("127.0.0.1", self._port, timeout=WAIT_S)) as connection:
            connection.request(request.method, request.path, body, headers)
            response = connection.getresponse()
            response.read()
        return response
