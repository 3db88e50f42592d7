// Services over the time range: their numbers, their course, and the time just before to compare
// with.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import {
  aggregate,
  services,
  type ApiError,
  type ServiceSummary,
  type TableAnswer,
  type Times,
} from "../api";
import { numberOf } from "../charts/numbers";
import { allOf, narrowable } from "../query/edit";
import { periodBefore } from "../scope/scope";
import { useScope } from "../scope/ScopeProvider";
import type { Period } from "../time/range";
import { FAILED_REQUESTS, numbersOf, REQUESTS, type Numbers } from "./requests";

/** One service in a time, and in the time before. */
export interface ServiceRow {
  name: string;
  /** It sends no spans. */
  logsOnly: boolean;
  now: Numbers;
  before: Numbers | null;
  lastSeen: string;
  /** By bucket of time; null where nothing came. */
  requests: (number | null)[];
  errors: (number | null)[];
  p95: (number | null)[];
}

const WIDTHS_S = [
  1, 2, 5, 10, 30, 60, 120, 300, 600, 1_800, 3_600, 10_800, 43_200, 86_400, 604_800,
];
const BUCKETS = 30;

/** The width of a bucket, so that about 30 fit into a time. */
export function bucketSeconds({ start, end }: Times): number {
  const seconds = start && end ? (Date.parse(end) - Date.parse(start)) / 1000 : 86_400;
  return WIDTHS_S.find((width) => seconds / width <= BUCKETS) ?? 604_800;
}

type SeriesByService = Map<string, (number | null)[]>;

/** One column of `... by service every ...`, as a series for each service. */
function seriesByService(
  answer: TableAnswer,
  column: string,
  { start, end }: Period,
  width: number,
): SeriesByService {
  const at = (name: string) => answer.columns.findIndex((one) => one.name === name);
  const [time, service, value] = [at("time"), at("service"), at(column)];
  const first = Math.floor(Date.parse(start) / 1000 / width);
  const count = Math.ceil(Date.parse(end) / 1000 / width) - first;
  const series: SeriesByService = new Map();
  for (const row of answer.rows) {
    const name = String(row[service] ?? "");
    const bucket = Math.floor(Date.parse(String(row[time])) / 1000 / width) - first;
    const values = series.get(name) ?? Array.from({ length: count }, () => null);
    if (bucket >= 0 && bucket < count) values[bucket] = numberOf(row[value]);
    series.set(name, values);
  }
  return series;
}

/** The course of the requests, or of the records, of each service. */
async function coursesOf(q: string, range: Period, ofRequests: boolean, signal: AbortSignal) {
  const width = bucketSeconds(range);
  const ask = (query: string, pipe: string) =>
    aggregate({ q: `${allOf(q, query)} | ${pipe} by service every ${width}s`, ...range }, signal);
  const [all, failed] = await Promise.all([
    ofRequests ? ask(REQUESTS, "count(), p95(duration)") : ask("", "count()"),
    ask(ofRequests ? FAILED_REQUESTS : "has:error", "count()"),
  ]);
  return {
    requests: seriesByService(all, "count", range, width),
    errors: seriesByService(failed, "count", range, width),
    p95: seriesByService(all, "p95(duration)", range, width),
  };
}

/** The numbers of a service do not need its course, which may exceed a limit of the server. */
function noneIfTooLarge(error: ApiError): null {
  if (error.status !== 422) throw error;
  return null;
}

async function load(times: Times, q: string, signal: AbortSignal): Promise<ServiceRow[]> {
  const before = periodBefore(times);
  const range = before && { start: times.start ?? "", end: times.end ?? "" };
  const courses = (ofRequests: boolean) =>
    range && coursesOf(q, range, ofRequests, signal).catch(noneIfTooLarge);
  const [now, past, ofRequests] = await Promise.all([
    services({ q, ...times }, signal),
    before ? services({ q, ...before }, signal) : null,
    courses(true),
  ]);
  const ofRecords = now.services.some((one) => one.requests === 0) ? await courses(false) : null;
  const old = new Map((past?.services ?? []).map((one) => [one.name, numbersOf(one)]));
  return now.services.map((one): ServiceRow => {
    const [numbers, earlier] = [numbersOf(one), old.get(one.name)];
    const course = numbers.ofRequests ? ofRequests : ofRecords;
    return {
      name: one.name,
      logsOnly: one.spans === 0,
      now: numbers,
      before: earlier?.ofRequests === numbers.ofRequests ? earlier : null,
      lastSeen: one.last_seen,
      requests: course?.requests.get(one.name) ?? [],
      errors: course?.errors.get(one.name) ?? [],
      p95: course?.p95.get(one.name) ?? [],
    };
  });
}

/** The numbers of the services that match a query, by name. */
export function useSummaries(q: string) {
  const { times, asOf } = useScope();
  return useQuery<Map<string, ServiceSummary>, ApiError>({
    queryKey: ["summaries", q, times, asOf],
    queryFn: async ({ signal }) =>
      new Map((await services({ q, ...times }, signal)).services.map((one) => [one.name, one])),
    placeholderData: keepPreviousData,
  });
}

export function useServices() {
  const { query: described, times, asOf } = useScope();
  const q = narrowable(described);
  return useQuery<ServiceRow[], ApiError>({
    queryKey: ["services", q, times, asOf],
    queryFn: ({ signal }) => load(times, q, signal),
    placeholderData: keepPreviousData,
  });
}

/** Points of errors weigh as much as doublings of the latency; a new service stands behind both. */
const POINTS_PER_DOUBLING = 10;

const SLOWER_TIMES = 1.5;
const SLOWER_NANOS = 20e6;

/** Whether requests take longer in a way that people feel. */
export function isSlower(p95: number | null, before: number | null): boolean {
  return (
    p95 !== null && before !== null && p95 > Math.max(before * SLOWER_TIMES, before + SLOWER_NANOS)
  );
}

/** How much a service changed for the worse against the time before. */
export function changeOf({ now, before }: ServiceRow): number {
  if (!before) return now.errorShare * 100;
  const errors = (now.errorShare - before.errorShare) * 100;
  const doublings =
    now.p95 && before.p95 && isSlower(now.p95, before.p95) ? Math.log2(now.p95 / before.p95) : 0;
  return Math.max(errors, doublings * POINTS_PER_DOUBLING);
}
