"""Breaks the application, and holds trees and root causes to their goals."""

import os
from pathlib import Path

import pytest

from cases import CASES
from commands import REPOSITORY
from record_faults import Plan, record
from recorded import Recording
from score import Scorer

# The recording stays, so that `score.py` can repeat a failure.
FOLDER = REPOSITORY / os.environ.get("CARGO_TARGET_DIR", "target") / "faults"


@pytest.fixture(scope="module")
def recording() -> Recording:
    """Record all cases. With BUSY=1, endless loops compete for the cores."""
    seed = int(os.environ.get("SEED") or "1")
    record(Plan(FOLDER, seed, is_busy=os.environ.get("BUSY") == "1"), CASES)
    return Recording(FOLDER)


@pytest.mark.parametrize("with_spans", [True, False], ids=["with spans", "logs only"])
def test_trees_and_causes_meet_their_goals(recording: Recording, with_spans: bool) -> None:
    tallies = Scorer(recording, Path(os.environ["PROGRAM"]), with_spans).score(words=[])
    assert all(tally.answers for tally in tallies.values())
    assert {name: str(tally) for name, tally in tallies.items() if not tally.meets_goal()} == {}
