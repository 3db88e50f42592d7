// What changed: anomalies in the course of all services, each with its origin and what goes with
// it.

import {
  aggregate,
  compare,
  journeys,
  timeSpent,
  type FieldDifference,
  type JourneySummary,
  type Times,
} from "../api";
import {
  baselineQuery,
  choiceOfErrors,
  choiceOfStep,
  culpritOf,
  originOfErrors,
  selectedQuery,
  stepsOf,
  TIMED_JOURNEYS,
  type Choice,
  type Step,
} from "../compare/comparison";
import { periodBefore } from "../scope/scope";
import type { Period } from "../time/range";
import { FAILED_REQUESTS, REQUESTS } from "../services/requests";
import { seriesByService, type SeriesByService } from "../services/useServices";
import { anomaliesOf, incidentsOf, type Anomaly, type Incident } from "./anomalies";

export interface Finding {
  incident: Incident;
  /** When it was, in milliseconds since the epoch. */
  from: number;
  until: number;
  ongoing: boolean;
}

/** Why it was, most likely. */
export interface Cause {
  /** Where it begins. */
  service: string;
  /** Where slow requests spend the extra time. */
  step: Step | null;
  /** What the first error says. */
  error: string;
  /** The field that tells bad requests from good ones best. */
  field: FieldDifference | null;
}

const BUCKETS = 60;
const FINDINGS_MAX = 6;
const FAILED_JOURNEYS = 20;

interface Course {
  anomalies: Anomaly[];
  first: number;
  width: number;
}

/** The course of all services over the range and the time before, in seconds a bucket. */
async function courseOf(range: Period, signal: AbortSignal): Promise<Course> {
  const seconds = (Date.parse(range.end) - Date.parse(range.start)) / 1000;
  const width = Math.max(1, Math.ceil(seconds / BUCKETS));
  const ask = (q: string) => aggregate({ q: `${q} by service every ${width}s`, ...range }, signal);
  const [all, failed, logs, badLogs] = await Promise.all([
    ask(`${REQUESTS} | count(), p95(duration)`),
    ask(`${FAILED_REQUESTS} | count()`),
    ask("kind:log | count()"),
    ask("level>=error | count()"),
  ]);
  const series = (answer: typeof all, column: string) =>
    seriesByService(answer, column, range, width);
  const requests = series(all, "count");
  const anomalies: Anomaly[] = [];
  for (const [service, p95] of series(all, "p95(duration)"))
    anomalies.push(...anomaliesOf(service, "latency", p95));
  const add = (of: SeriesByService, bad: SeriesByService, wanted: (service: string) => boolean) => {
    for (const [service, counts] of of) {
      if (wanted(service))
        anomalies.push(...anomaliesOf(service, "errors", shares(counts, bad.get(service))));
    }
  };
  add(requests, series(failed, "count"), () => true);
  // Services without requests fail in their logs.
  add(series(logs, "count"), series(badLogs, "count"), (service) => !requests.has(service));
  const first = Math.floor(Date.parse(range.start) / 1000 / width);
  return { anomalies, first, width };
}

function shares(
  counts: readonly (number | null)[],
  bad: readonly (number | null)[] | undefined,
): (number | null)[] {
  return counts.map((count, i) => (count ? (bad?.[i] ?? 0) / count : null));
}

export interface Findings {
  findings: Finding[];
  /** Of the range and the time before. */
  range: Period;
}

export async function findIncidents(times: Period, signal: AbortSignal): Promise<Findings> {
  const range = { start: periodBefore(times)?.start ?? times.start, end: times.end };
  const { anomalies, first, width } = await courseOf(range, signal);
  const timeOf = (bucket: number) => (first + bucket) * width * 1000;
  const recent = incidentsOf(anomalies).filter(
    (one) => timeOf(one.until) > Date.parse(times.start),
  );
  const findings = recent.slice(0, FINDINGS_MAX).map((incident): Finding => {
    const [from, until] = [timeOf(incident.from), timeOf(incident.until)];
    // The last bucket is not full yet: an incident that reaches the one before goes on.
    return { incident, from, until, ongoing: until + width * 1000 >= Date.parse(times.end) };
  });
  return { findings, range };
}

/** What the bad requests are, for "What differs?". */
export function choiceOf({ incident, from, until }: Finding, cause: Cause | undefined): Choice {
  const strongest = incident.anomalies[0];
  const service = cause?.service ?? strongest?.service ?? "";
  if (incident.kind === "errors") return choiceOfErrors(service);
  const between = Math.sqrt(
    Math.max(strongest?.usual ?? 1, 1e3) * Math.max(strongest?.worst ?? 1, 1e3),
  );
  return {
    q: "",
    of: `service:"${service}" ${REQUESTS}`,
    pick: `timestamp:(>=${iso(from)} <${iso(until)}) duration:>=${Math.round(between / 1e3)}us`,
  };
}

export function causeOf(finding: Finding, range: Times, signal: AbortSignal): Promise<Cause> {
  return finding.incident.kind === "latency"
    ? slowCause(finding, range, signal)
    : errorCause(finding, range, signal);
}

const iso = (millis: number) => new Date(millis).toISOString();

async function fieldOf(
  choice: Choice,
  range: Times,
  signal: AbortSignal,
): Promise<FieldDifference | null> {
  const answer = await compare(
    { q: selectedQuery(choice), baseline: baselineQuery(choice), ...range, limit: 5 },
    signal,
  );
  return (
    answer.fields.find((field) =>
      field.values.some((value) => value.score > 0.05 && value.value !== null),
    ) ?? null
  );
}

async function slowCause(finding: Finding, range: Times, signal: AbortSignal): Promise<Cause> {
  const choice = choiceOf(finding, undefined);
  const ask = (q: string) => timeSpent({ q, ...range, limit: TIMED_JOURNEYS }, signal);
  const [selected, baseline] = await Promise.all([
    ask(selectedQuery(choice)),
    ask(baselineQuery(choice)),
  ]);
  const step = culpritOf(stepsOf(selected, baseline));
  const field = step && !step.inferred ? await fieldOf(choiceOfStep(step), range, signal) : null;
  return { service: finding.incident.anomalies[0]?.service ?? "", step, error: "", field };
}

async function errorCause(
  { incident, from, until }: Finding,
  range: Times,
  signal: AbortSignal,
): Promise<Cause> {
  const strongest = incident.anomalies[0]?.service ?? "";
  const failed = await journeys(
    {
      q: `service:"${strongest}" (has:error OR ${FAILED_REQUESTS})`,
      start: iso(from),
      end: iso(until),
      limit: FAILED_JOURNEYS,
    },
    signal,
  );
  const service = originOfErrors(failed.journeys)?.service ?? strongest;
  const field = await fieldOf(choiceOfErrors(service), range, signal);
  return { service, step: null, error: mostFrequentError(failed.journeys, service), field };
}

function mostFrequentError(list: readonly JourneySummary[], service: string): string {
  const counts = new Map<string, number>();
  for (const { first_error: error } of list) {
    // Numbers differ from request to request.
    const alike = error?.service === service ? error.text.replace(/\d{2,}/g, "…") : null;
    if (alike !== null) counts.set(alike, (counts.get(alike) ?? 0) + 1);
  }
  return [...counts].sort(([, a], [, b]) => b - a)[0]?.[0] ?? "";
}
