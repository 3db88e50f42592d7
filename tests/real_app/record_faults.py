"""Breaks the running application, and records its logs and spans for `score.py`.

    PYTHONPATH=tests/harness python3 tests/real_app/record_faults.py target/faults

The folder gets NAME.logs.jsonl.xz and NAME.spans.jsonl.xz for each baseline and each case, and the
right answers in cases.json.
"""

import argparse
import json
import math
import os
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

from cases import CASES, USUAL_DEMAND, Case
from commands import poll
from crowd import Crowd, Demand
from deployment import deployed
from json_server import Response, serving_json
from periods import Period, read_lines, write_period
from processes import Process, running
from server import Json
from services import Exporter

# After a start or a repair, connections and caches fill for this long.
WARM_UP_S = 6
# The services export their spans once a second.
EXPORT_S = 2


@dataclass(frozen=True)
class Plan:
    """What to record, and where."""

    folder: Path
    seed: int = 1
    is_busy: bool = False
    baseline_s: int = 150
    case_s: int = 70
    # Copies of the application run side by side, and share the cases. Each has its own baseline.
    copies: int = 2


def record(plan: Plan, cases: list[Case]) -> None:
    """Record the cases, and write cases.json last."""
    plan.folder.mkdir(parents=True, exist_ok=True)
    index = plan.folder / "cases.json"
    index.unlink(missing_ok=True)

    answers: Json = {}
    copies = min(plan.copies, len(cases))
    with tempfile.TemporaryDirectory() as folder, ProcessPoolExecutor(copies) as pool:
        burners = _burners(Path(folder)) if plan.is_busy else []
        with running(*burners):
            shares = [cases[number::copies] for number in range(copies)]
            for answered in pool.map(_record_copy, [plan] * copies, range(1, copies + 1), shares):
                answers.update(answered)
    index.write_text(json.dumps(answers, indent=2, sort_keys=True) + "\n")


def _burners(folder: Path) -> list[Process]:
    """Describe two endless loops for each core."""
    count = 2 * (os.cpu_count() or 1)
    loop = "while True: pass"
    return [Process([sys.executable, "-c", loop], folder / f"{n}.out") for n in range(count)]


def _record_copy(plan: Plan, number: int, cases: list[Case]) -> Json:
    """Run one copy of the application through a baseline and its cases, and return the answers."""
    exports: list[Json] = []

    def receive(export: Json) -> Response:
        exports.append(export)
        return Response({})

    with tempfile.TemporaryDirectory() as folder, serving_json(0, receive) as port:
        exporter = Exporter(f"http://127.0.0.1:{port}", is_json=True)
        with deployed(exporter, Path(folder)) as deployment:
            crowd = Crowd(deployment.ports.nginx, seed=100 * plan.seed + number)
            _warm_up(crowd)
            baseline = _observe(f"base{number}", crowd, USUAL_DEMAND, plan.baseline_s)
            # The last requests of the baseline end in this second.
            baseline = replace(baseline, end_s=baseline.end_s + 1)

            periods = []
            for case in cases:
                with case.fault(deployment):
                    period = _observe(case.name, crowd, case.demand, plan.case_s)
                periods.append(replace(period, shift_s=baseline.end_s - period.start_s))
                _warm_up(crowd)
        lines = read_lines(deployment.logs)

    for period in [baseline, *periods]:
        write_period(period, lines, exports, plan.folder)
    times = {"base": baseline.name, "began": baseline.end_s, "end": baseline.end_s + plan.case_s}
    return {case.name: {**times, **case.answer(deployment.ports)} for case in cases}


def _warm_up(crowd: Crowd) -> None:
    poll("a healthy application", lambda: max(crowd.visit(USUAL_DEMAND, WARM_UP_S)) < 500)
    # The last tasks must not reach into the next period.
    time.sleep(1)


def _observe(name: str, crowd: Crowd, demand: Demand, duration_s: int) -> Period:
    start_s = math.ceil(time.time())
    time.sleep(max(0, start_s - time.time()))
    statuses = crowd.visit(demand, duration_s)
    failed = sum(status >= 500 for status in statuses)
    print(f"{name}: {len(statuses)} requests, {failed} failed", flush=True)
    time.sleep(EXPORT_S)
    return Period(name, start_s, start_s + duration_s)


def main() -> None:
    """Record what the command line asks for."""
    parser = argparse.ArgumentParser(description="Record real faults of the shop")
    parser.add_argument("folder", type=Path, help="folder for the recording, below target/")
    parser.add_argument("words", nargs="*", help="record only the cases with one of these words")
    parser.add_argument("--busy", action="store_true", help="keep all cores busy meanwhile")
    parser.add_argument("--seed", type=int, default=Plan.seed, help="seed of the traffic")
    parser.add_argument("--baseline", type=int, default=Plan.baseline_s, metavar="SECONDS")
    parser.add_argument("--case", type=int, default=Plan.case_s, metavar="SECONDS")
    parser.add_argument("--copies", type=int, default=Plan.copies, help="copies of the shop")
    options = parser.parse_args()

    cases = [case for case in CASES if any(word in case.name for word in options.words or [""])]
    if not cases:
        parser.error(f"no such case: choose from {', '.join(case.name for case in CASES)}")
    plan = Plan(
        folder=options.folder,
        seed=options.seed,
        is_busy=options.busy,
        baseline_s=options.baseline,
        case_s=options.case,
        copies=options.copies,
    )
    record(plan, cases)


if __name__ == "__main__":
    main()
