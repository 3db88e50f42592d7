"""Lists the periods to record, with their right answers.

The answers are model-labelled: a language model wrote them from the faults, and no person has
checked them.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import asdict, dataclass, field
from functools import partial

import faults
from crowd import Demand
from deployment import Deployment
from ports import Ports
from server import Json

USUAL_DEMAND = Demand(customers_per_s=3.5)
# Logs know a database only by its address.
DATABASE = ["postgres", ":{postgresql}"]


@dataclass(frozen=True)
class Case:
    """A fault and its answer. In a culprit, `{prices}` stands for the port of `prices`."""

    name: str
    fault: Callable[[Deployment], AbstractContextManager[None]] = faults.nothing
    # The name of the cause has one of these texts. Without any, there must be no cause.
    right: list[str] = field(default_factory=list)
    # What is also right if logs cannot tell more.
    also_with_logs_only: list[str] = field(default_factory=list)
    # A regular expression for the words of the summary that lead to the fix.
    words: str | None = None
    demand: Demand = USUAL_DEMAND

    def answer(self, ports: Ports) -> Json:
        """Return the answer as `cases.json` has it."""
        numbers = asdict(ports)
        return {
            "right": [text.format(**numbers) for text in self.right],
            "also_with_logs_only": [text.format(**numbers) for text in self.also_with_logs_only],
            "words": self.words,
            "labelled_by": "model",
        }


CASES = [
    Case("quiet-usual"),
    Case("quiet-half", demand=Demand(customers_per_s=1.75)),
    Case("quiet-double", demand=Demand(customers_per_s=7)),
    Case(
        "prices-killed",
        partial(faults.killed, service="prices"),
        right=["prices"],
        also_with_logs_only=[":{prices}"],
        words="(?i)refused",
    ),
    Case(
        "shop-killed",
        partial(faults.killed, service="shop"),
        right=["shop", ":{shop}"],
        # Only nginx is left to tell, and its access log has no error text.
        words="(?i)502|silent|stopped",
    ),
    Case(
        "prices-frozen",
        partial(faults.frozen, service="prices"),
        right=["prices"],
        also_with_logs_only=[":{prices}"],
        words="(?i)timed out|timeout",
    ),
    Case("database-stopped", faults.stopped_database, right=DATABASE, words="(?i)refused"),
    Case(
        "table-locked",
        faults.locked_table,
        right=DATABASE,
        also_with_logs_only=["shop"],
        words="shop_review|statement timeout",
    ),
    Case("pool-leak", faults.leaking_pool, right=["prices"], words=r"(?i)\bpool|trying to connect"),
    Case("bad-release", faults.bad_release, right=["shop"], words=r"KeyError|1\.5\.0"),
    Case("backlog", faults.backlog, right=["worker"], words=r"(?i)wait|backlog|\bqueue"),
    Case("scanner", demand=Demand(USUAL_DEMAND.customers_per_s, scans_per_s=4)),
]
