"""Names the ports of the application."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Ports:
    """The port of each server on loopback. The defaults are the usual ports."""

    nginx: int = 8080
    shop: int = 8000
    prices: int = 3000
    postgresql: int = 5432
    redis: int = 6379
    partner: int = 9000
    model: int = 11434
