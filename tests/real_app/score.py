"""Scores trees and root causes on a recording of `record_faults.py`.

    PYTHONPATH=tests/harness python3 -B tests/real_app/score.py FOLDER PROGRAM [WORD...]

Each part goes to a fresh server twice: with its spans, and as logs without trace and span ids.
Words select the cases that have one of them in their name. The word `trees` selects the trees.
The exit code is 1 if a goal is missed. Needs only the standard library.
"""

import argparse
import re
import sys
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

from recorded import Recording, replaying
from server import Json
from trees import describe, right_trees, tree_of_journey

# Nobody knows when an incident began, so the question covers healthy time too.
QUESTION_S = 180
SECOND_NS = 10**9
SHOWN_MISTAKES = 4


@dataclass
class Tally:
    """How many answers were right, and how many should be."""

    goal_percent: int
    answers: list[bool] = field(default_factory=list)

    def meets_goal(self) -> bool:
        """Tell whether enough answers were right."""
        return 100 * sum(self.answers) >= self.goal_percent * len(self.answers)

    def __str__(self) -> str:
        """Write the count and the goal."""
        return f"{sum(self.answers)} of {len(self.answers)} (goal {self.goal_percent} %)"


@dataclass(frozen=True)
class Scorer:
    """One of the two runs of a recording. It prints what it finds."""

    recording: Recording
    program: Path
    with_spans: bool

    def score(self, words: list[str]) -> dict[str, Tally]:
        """Score the trees and the cases that the words select, or all."""
        trees = Tally(goal_percent=90)
        incidents = Tally(goal_percent=90 if self.with_spans else 80)
        quiet = Tally(goal_percent=100)
        cases = self.recording.cases()
        if _is_selected("trees", words):
            for baseline in sorted({case["base"] for case in cases.values()}):
                trees.answers += self._judge_trees(baseline)
        for name, case in cases.items():
            if _is_selected(name, words):
                tally = incidents if case["right"] else quiet
                tally.answers.append(self._judge_case(name, case))
        return {"trees": trees, "incidents": incidents, "quiet periods": quiet}

    def _judge_trees(self, baseline: str) -> list[bool]:
        logs = self.recording.read(baseline, "logs")
        right = right_trees(logs, self.recording.read(baseline, "spans"))
        with replaying(self.program, self.recording.files([baseline], self.with_spans)) as server:
            shown = {
                request: tree_of_journey(server.get(f"journey/{request}")) for request in right
            }

        wrong = [request for request in right if shown[request] != right[request]]
        print(f"{baseline}: {len(right) - len(wrong)} of {len(right)} trees are right")
        examples = {shown[request]: request for request in wrong}
        for tree, count in Counter(map(shown.__getitem__, wrong)).most_common(SHOWN_MISTAKES):
            print(f"       {count} like {examples[tree]}: {describe(tree)}")
        return [request not in wrong for request in right]

    def _judge_case(self, name: str, case: Json) -> bool:
        end_ns = int(case["end"] * SECOND_NS)
        files = self.recording.files([case["base"], name], self.with_spans)
        with replaying(self.program, files) as server:
            causes = server.get("why", start=end_ns - QUESTION_S * SECOND_NS, end=end_ns)["causes"]

        checks = self._check_causes(case, causes)
        is_right = all(checks.values())
        marks = ", ".join(f"{check}: {'yes' if holds else 'NO'}" for check, holds in checks.items())
        print(f"{'ok  ' if is_right else 'MISS'} {name}: {marks}")
        for cause in causes:
            print(f"       {cause['service']}: {cause['summary']}")
        return is_right

    def _check_causes(self, case: Json, causes: list[Json]) -> dict[str, bool]:
        if not case["right"]:
            return {"no cause": not causes}
        culprits = case["right"] + ([] if self.with_spans else case["also_with_logs_only"])
        first = causes[0] if causes else {"service": "", "summary": ""}
        return {
            "right cause": any(culprit in first["service"] for culprit in culprits),
            "no other": len(causes) <= 1,
            "words": re.search(case["words"], first["summary"]) is not None,
        }


def _is_selected(name: str, words: list[str]) -> bool:
    return not words or any(word in name for word in words)


def main() -> None:
    """Score both runs, and print the totals last."""
    parser = argparse.ArgumentParser(description="Score trees and root causes on a recording")
    parser.add_argument("folder", type=Path, help="folder of the recording")
    parser.add_argument("program", type=Path, help="the needle program")
    parser.add_argument("words", nargs="*", help="parts of the names of cases, or `trees`")
    options = parser.parse_args()

    totals = {}
    for run, with_spans in {"with spans": True, "logs only": False}.items():
        print(f"== {run}")
        scorer = Scorer(Recording(options.folder), options.program.resolve(), with_spans)
        for name, tally in scorer.score(options.words).items():
            if tally.answers:
                totals[f"{run}, {name}"] = tally
    if not totals:
        parser.error("the words select nothing: see the names in cases.json")

    print("== totals")
    for name, tally in totals.items():
        print(f"{'ok  ' if tally.meets_goal() else 'MISS'} {name}: {tally}")
    sys.exit(0 if all(tally.meets_goal() for tally in totals.values()) else 1)


if __name__ == "__main__":
    main()
