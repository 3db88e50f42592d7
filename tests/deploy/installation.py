"""Uses a running installation as its senders and readers do."""

from dataclasses import dataclass
from pathlib import Path
from typing import Optional

from commands import run
from machine import PROGRAM, fetch
from server import JOURNEY_TEXTS, REQUEST_ID, Server


@dataclass
class Installation:
    """The addresses and secrets that the operator hands out."""

    query_url: str
    ingest_url: str
    otlp_url: str
    tokens: dict[str, str]
    ca: Optional[Path] = None

    def client(self, scope: str) -> Server:
        """Return the command line with a token of this scope."""
        ca = [f"NEEDLE_CA_FILE={self.ca}"] if self.ca else []
        url = self.ingest_url if scope == "ingest" else self.query_url
        return Server(["env", f"NEEDLE_TOKEN={self.tokens[scope]}", *ca, PROGRAM], url)

    def admin(self, *arguments: str) -> str:
        """Run a command as the administrator."""
        return run(*self.client("admin").needle, *arguments, "--url", self.query_url)

    def assert_works(self) -> None:
        """Check that each token has its scope, and that a request becomes a journey."""
        tokens = ["", self.tokens["ingest"], self.tokens["read"]]
        search, logs = f"{self.query_url}/api/v1/search?q=card", f"{self.otlp_url}/v1/logs"
        assert [fetch(search, token, self.ca)[0] for token in tokens] == [401, 403, 200]
        assert [fetch(logs, token, self.ca, "{}")[0] for token in tokens] == [401, 200, 403]
        self.client("ingest").send_request()
        self.assert_has_journey()
        self.admin("flush")

    def assert_has_journey(self) -> None:
        """Find the request of `assert_works`."""
        self.client("read").assert_terminal_shows(REQUEST_ID, JOURNEY_TEXTS)
