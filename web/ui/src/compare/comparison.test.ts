import { expect, it } from "vitest";
import type { JourneySummary, TimeSpentAnswer } from "../api";
import { COMPLETE } from "../api/samples";
import {
  baselineQuery,
  choiceOfStep,
  culpritOf,
  isAboutErrors,
  originOfErrors,
  selectedQuery,
  stepsOf,
} from "./comparison";

const spent = (ids: number, steps: [string, string, number, number][]): TimeSpentAnswer => ({
  steps: steps.map(([service, name, calls, ms]) => ({
    service,
    name,
    calls,
    inferred: false,
    journeys: calls,
    self_time_ns: ms * 1e6,
  })),
  journeys: { ids, of: ids, more: false },
  total_ns: 0,
  completeness: COMPLETE,
});

it("compares with the same query without the chosen condition", () => {
  const choice = { q: "(a OR b)", of: "is:root", pick: "duration>1s" };
  expect(selectedQuery(choice)).toBe("(a OR b) is:root duration>1s");
  expect(baselineQuery(choice)).toBe("(a OR b) is:root -(duration>1s)");
});

it("finds the step that the extra time goes to", () => {
  const selected = spent(10, [
    ["web", "GET /", 10, 50],
    ["db", "SELECT", 10, 30_000],
  ]);
  const baseline = spent(100, [
    ["web", "GET /", 100, 500],
    ["db", "SELECT", 100, 1_200],
  ]);
  const steps = stepsOf(selected, baseline);
  expect(steps[0]).toMatchObject({ service: "db", selected: 3e9, baseline: 12e6 });
  const culprit = culpritOf(steps);
  expect(culprit?.service).toBe("db");
  expect(culprit && choiceOfStep(culprit).pick).toBe("duration>=189737us");
  expect(culpritOf(stepsOf(baseline, baseline))).toBeNull();
});

it("finds where errors begin", () => {
  const journey = (service: string | null) =>
    ({ first_error: service === null ? null : { service, text: "x" } }) as JourneySummary;
  expect(originOfErrors(["tax", "web", "tax", null].map(journey))).toEqual({
    service: "tax",
    journeys: 2,
  });
  expect(originOfErrors([journey(null)])).toBeNull();
});

it("knows which conditions are about errors", () => {
  for (const pick of ["status:error", "has:error", "level>=error", "status:5xx"])
    expect(isAboutErrors(pick)).toBe(true);
  expect(isAboutErrors("duration>1s")).toBe(false);
});
