// What to compare with what. The baseline is the same query without the chosen condition: compared
// with all records, the orders service would only differ in being the orders service.

import type { FieldDifference, JourneySummary, TimeSpentAnswer, ValueDifference } from "../api";
import { condition, allOf, noneOf } from "../query/edit";
import { FAILED_REQUESTS, REQUESTS } from "../services/requests";

/** Which records are compared, and the condition that tells the selected ones from the others. */
export interface Choice {
  /** The records of the scope, as `narrowable` writes them. */
  q: string;
  /** Which records of the query: root spans, requests served. */
  of: string;
  pick: string;
}

export function selectedQuery({ q, of, pick }: Choice): string {
  return allOf(q, of, pick);
}

export function baselineQuery({ q, of, pick }: Choice): string {
  return allOf(q, of, noneOf(pick));
}

export function isAboutErrors(pick: string): boolean {
  return /\b(is:failed|status:(error|5xx)|has:(error|exception)|level(:|>=?)"?(error|fatal))/i.test(
    pick,
  );
}

/** Whether only records of this service are compared. */
export function isAboutService({ q, of }: Choice, service: string): boolean {
  const conditions = allOf(q, of).replaceAll('"', "").split(/\s+/);
  return conditions.includes(`service:${service}`);
}

/** A step of requests, with its self time in the selected ones and in the others. */
export interface Step {
  service: string;
  name: string;
  inferred: boolean;
  /** Nanoseconds for each journey. */
  selected: number;
  baseline: number;
  /** Nanoseconds for each call. */
  selectedCall: number;
  baselineCall: number;
}

/** Journeys whose time is added up: enough to see the step that stands out. */
export const TIMED_JOURNEYS = 40;

/** Steps by how much longer they take in the selected journeys. */
export function stepsOf(selected: TimeSpentAnswer, baseline: TimeSpentAnswer): Step[] {
  const key = (step: { service: string; name: string }) => `${step.service}\n${step.name}`;
  const others = new Map(baseline.steps.map((step) => [key(step), step]));
  const [journeys, before] = [
    Math.max(1, selected.journeys.ids),
    Math.max(1, baseline.journeys.ids),
  ];
  // The time between steps belongs to no service.
  const ofServices = selected.steps.filter((step) => step.service !== "");
  const steps = ofServices.map((step): Step => {
    const other = others.get(key(step));
    return {
      service: step.service,
      name: step.name,
      inferred: step.inferred,
      selected: step.self_time_ns / journeys,
      baseline: (other?.self_time_ns ?? 0) / before,
      selectedCall: step.self_time_ns / Math.max(1, step.calls),
      baselineCall: (other?.self_time_ns ?? 0) / Math.max(1, other?.calls ?? 1),
    };
  });
  return steps.sort((a, b) => b.selected - b.baseline - (a.selected - a.baseline));
}

/** A step explains the difference when it takes at least this share of it. */
const SHARE_MIN = 0.3;

/** The step that most of the extra time goes to; null where it is spread over many. */
export function culpritOf(steps: readonly Step[]): Step | null {
  const extra = steps.reduce((sum, step) => sum + Math.max(0, step.selected - step.baseline), 0);
  const [first] = steps;
  return first && extra > 0 && (first.selected - first.baseline) / extra >= SHARE_MIN
    ? first
    : null;
}

/** The slow calls of a step among all of its calls. */
export function choiceOfStep(step: Step): Choice {
  // Between the two averages, as ratios go: 12 ms and 3 s part at 190 ms.
  const between = Math.sqrt(Math.max(step.baselineCall, 1e3) * Math.max(step.selectedCall, 1e3));
  const of = allOf("kind:span", condition("service", step.service), condition("name", step.name));
  return { q: "", of, pick: `duration>=${Math.round(between / 1e3)}us` };
}

/** The service in which most failed journeys began to fail. */
export function originOfErrors(
  journeys: readonly JourneySummary[],
): { service: string; journeys: number } | null {
  const counts = new Map<string, number>();
  for (const { first_error: error } of journeys) {
    if (error) counts.set(error.service, (counts.get(error.service) ?? 0) + 1);
  }
  const [most] = [...counts].sort(([, a], [, b]) => b - a);
  return most ? { service: most[0], journeys: most[1] } : null;
}

/** The failed requests of a service among all that it served. */
export function choiceOfErrors(service: string): Choice {
  return {
    q: "",
    of: allOf(condition("service", service), REQUESTS),
    pick: FAILED_REQUESTS,
  };
}

/** How much more frequent a value is among the selected records, as a difference of shares. */
export function surplusOf(value: ValueDifference): number {
  return (
    value.selected / Math.max(1, value.selected_total) -
    value.baseline / Math.max(1, value.baseline_total)
  );
}

/** Values that are clearly more frequent among the selected records. */
export function tellingValues(field: FieldDifference): ValueDifference[] {
  return field.values.filter((value) => value.score > 0.02 && value.value !== null);
}
