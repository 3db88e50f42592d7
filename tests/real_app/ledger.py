"""Defines the ledger: what the driver sent, and what it got."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Completion:
    """What the model answered to the task of a request."""

    status: int
    input_tokens: int
    output_tokens: int


@dataclass
class Entry:
    """One request to nginx."""

    method: str
    # The route as Django spells it.
    route: str
    path: str
    status: int
    request_id: str
    version: str
    # Only a review has these two.
    prompt: str | None = None
    completion: Completion | None = None
