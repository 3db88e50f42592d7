// The course of each service over the time range, for the small charts beside its numbers.

import { aggregate, type Scoped, type ServiceSummary, type TableAnswer, type Times } from "../api";
import { numberOf } from "../charts/numbers";
import { highestOf } from "../design/Spark";
import { allOf, narrowable } from "../query/edit";
import { useFittedTimes } from "../scope/FittedScope";
import { useScope } from "../scope/ScopeProvider";
import { useAnswer } from "../scope/useAnswer";
import { OF_RECORDS, OF_REQUESTS, type Counted } from "./requests";

/** By bucket of time; null where nothing came. */
type Course = Record<"count" | "errors" | "p95", (number | null)[]>;

export interface Trend extends Course {
  /** The most errors that any service has in a bucket: the scale that all share. */
  errorsMax: number;
}

const WIDTHS_S = [
  1, 2, 5, 10, 30, 60, 120, 300, 600, 1_800, 3_600, 10_800, 43_200, 86_400, 604_800,
];
const BUCKETS = 30;

/** The width of a bucket, so that about 30 fit into a time. */
function bucketSeconds({ start = "", end = "" }: Times): number {
  const seconds = (Date.parse(end) - Date.parse(start)) / 1000;
  return WIDTHS_S.find((width) => seconds / width <= BUCKETS) ?? 604_800;
}

/** Reads rows of time, service, count, errors and p95. */
function byService({ rows }: TableAnswer, times: Times): Map<string, Course> {
  const bucketAt = (time = "") => Date.parse(time) / 1000 / bucketSeconds(times);
  const first = Math.floor(bucketAt(times.start));
  const none = () => Array.from({ length: Math.ceil(bucketAt(times.end)) - first }, () => null);
  const trends = new Map<string, Course>();
  for (const [time, service, count, errors, p95] of rows) {
    const name = String(service ?? "");
    const bucket = Math.floor(bucketAt(String(time))) - first;
    const trend = trends.get(name) ?? { count: none(), errors: none(), p95: none() };
    trend.count[bucket] = numberOf(count);
    trend.errors[bucket] = numberOf(errors);
    trend.p95[bucket] = numberOf(p95);
    trends.set(name, trend);
  }
  return trends;
}

function useTrendsOf({ noun, all, failed }: Counted, isNeeded: boolean) {
  const { query, times: whole } = useScope();
  const times = useFittedTimes();
  const load = async ({ q }: Scoped, signal: AbortSignal) => {
    const numbers = `count(), count(where ${failed}) as errors, p95(duration)`;
    const table = `${q} | ${numbers} by service every ${bucketSeconds(times)}s`;
    return byService(await aggregate({ q: table, ...times }, signal), times);
  };
  const q = allOf(narrowable(query), all);
  const isFitted = times !== whole;
  return useAnswer(
    `${isFitted ? "fitted " : ""}trends of ${noun}`,
    q,
    load,
    isNeeded && times.start !== undefined,
  ).data;
}

/** The numbers do not wait for the trends, and stand alone if the server refuses those. */
export function useTrends(services: readonly ServiceSummary[]) {
  const hasRequests = (service: ServiceSummary) => service.requests > 0;
  const ofRequests = useTrendsOf(OF_REQUESTS, services.some(hasRequests));
  const ofRecords = useTrendsOf(OF_RECORDS, !services.every(hasRequests));
  const courseOf = (service: ServiceSummary) =>
    (hasRequests(service) ? ofRequests : ofRecords)?.get(service.name);
  const errorsMax = highestOf(services.map((service) => courseOf(service)?.errors ?? []));
  return (service: ServiceSummary): Trend | undefined => {
    const course = courseOf(service);
    return course && { ...course, errorsMax };
  };
}
