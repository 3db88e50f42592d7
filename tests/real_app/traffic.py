"""Sends the seeded requests of customers, and keeps the ledger."""

import time
from contextlib import closing
from dataclasses import dataclass
from http.client import HTTPConnection
from random import Random
from urllib.parse import urlencode

from commands import WAIT_S
from ledger import Entry


@dataclass(frozen=True)
class Route:
    """A route of the shop."""

    method: str
    pattern: str


LOGIN = Route("POST", "login/")
LATEST = Route("GET", "latest/")
PRODUCT = Route("GET", "products/<int:id>/")
QUOTE = Route("GET", "quote/<int:id>/")
ORDER = Route("POST", "products/<int:id>/orders/")
REVIEW = Route("POST", "products/<int:id>/reviews/")

# A round has these requests in random order, so a short run has every route too.
ROUND = [LOGIN, *[LATEST] * 4, *[PRODUCT] * 5, *[QUOTE] * 4, *[ORDER] * 2, *[REVIEW] * 4]

CUSTOMERS = ["ada", "grace", "linus"]
POPULAR_PRODUCTS = 20
MISSING_PRODUCT = 999
OPINIONS = [
    "Works well. I use it every day, and it still looks new.",
    "It arrived late. The box was torn, and one part was missing.",
    'Good value. The manual says "no tools needed", which is nearly true.',
]


class Driver:
    """A customer who sends one request at a time."""

    def __init__(self, port: int, seed: int, interval_s: float) -> None:
        """Prepare requests to nginx, with a pause of `interval_s` after each."""
        self.ledger: list[Entry] = []
        self._port = port
        self._interval_s = interval_s
        self._random = Random(seed)
        self._cookie = ""

    def send_round(self, version: str) -> None:
        """Sign in, and send the other requests of ROUND."""
        routes = self._random.sample(ROUND[1:], len(ROUND) - 1)
        seen: list[Route] = []
        for route in [LOGIN, *routes]:
            self._send(route, self._choose_product(route, seen.count(route)), version)
            seen.append(route)
            time.sleep(self._interval_s)

    def _choose_product(self, route: Route, earlier_requests: int) -> int:
        if route == PRODUCT and earlier_requests == 0:
            return MISSING_PRODUCT
        # Odd and even products take turns, because only the odd ones raise the KeyError.
        return self._random.randrange(1 + earlier_requests % 2, POPULAR_PRODUCTS + 1, 2)

    def _choose_form(self, route: Route) -> dict[str, str]:
        if route == LOGIN:
            name = self._random.choice(CUSTOMERS)
            return {"name": name, "password": name}
        if route == REVIEW:
            # The number makes the prompt unique.
            return {"text": f"{self._random.choice(OPINIONS)} (Receipt {len(self.ledger)})"}
        return {}

    def _send(self, route: Route, product: int, version: str) -> None:
        path = "/" + route.pattern.replace("<int:id>", str(product))
        form = self._choose_form(route)
        headers = {"User-Agent": "shop-app/5.1", "Cookie": self._cookie}
        if form:
            headers["Content-Type"] = "application/x-www-form-urlencoded"
        with closing(HTTPConnection("localhost", self._port, timeout=WAIT_S)) as connection:
            connection.request(route.method, path, urlencode(form) or None, headers)
            response = connection.getresponse()
            response.read()
        for cookie in response.headers.get_all("Set-Cookie", []):
            if cookie.startswith("sessionid="):
                self._cookie = cookie.split(";")[0]
        entry = Entry(
            method=route.method,
            route=route.pattern,
            path=path,
            status=response.status,
            request_id=response.headers["X-Request-Id"],
            version=version,
            prompt=form.get("text"),
        )
        self.ledger.append(entry)
