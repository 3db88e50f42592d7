// The numbers of a service as text.

import type { ServiceSummary } from "../api";
import { counted } from "../text/counted";
import { formatDuration } from "../time/duration";
import { numbersBefore, numbersOf, OF_RECORDS, type Numbers } from "./requests";

/** Below this many a second, a count says more than a rate. */
const RATE_MIN = 0.01;

function formatRate(rate: number): string {
  if (rate === 0) return "0";
  if (rate >= 100) return Math.round(rate).toLocaleString("en");
  return rate >= 1 ? rate.toFixed(1) : rate.toFixed(2);
}

type Traffic = Pick<Numbers, "counted" | "count" | "rate">;

const isRare = ({ rate }: Traffic) => rate > 0 && rate < RATE_MIN;

/** Writes traffic for a column of rates: "0.50", or "12 total" if it is rare. */
export function formatTraffic(traffic: Traffic): string {
  return isRare(traffic) ? `${traffic.count.toLocaleString("en")} total` : formatRate(traffic.rate);
}

/** Writes traffic with its unit: "0.50 requests/s", or "12 requests" if it is rare. */
export function describeTraffic(traffic: Traffic): string {
  const { noun } = traffic.counted;
  if (isRare(traffic)) return counted(traffic.count, noun === "requests" ? "request" : "record");
  return `${formatRate(traffic.rate)} ${noun}/s`;
}

export function formatShare(share: number): string {
  const percent = share * 100;
  return percent === 0
    ? "0 %"
    : percent < 0.1
      ? "< 0.1 %"
      : `${Number(percent.toFixed(percent < 10 ? 1 : 0))} %`;
}

export function formatLatency(nanos: number | null): string {
  return nanos === null ? "–" : formatDuration(nanos);
}

/** A service may log errors while its spans say that all requests went well. */
export function otherErrors(service: ServiceSummary): string | undefined {
  const hasOthers = numbersOf(service).errorShare === 0 && service.errors > 0;
  return hasOthers ? counted(service.errors, "other error") : undefined;
}

/** "0.5 requests/s · 2 % errors · p95 40 ms" */
export function describeNumbers(service: ServiceSummary): string {
  const numbers = numbersOf(service);
  const { errorShare, p95 } = numbers;
  const errors = otherErrors(service) ?? `${formatShare(errorShare)} errors`;
  const parts = [describeTraffic(numbers), errors];
  return [...parts, ...(p95 === null ? [] : [`p95 ${formatDuration(p95)}`])].join(" · ");
}

/** What has changed for the worse; empty if nothing has. */
export function describeChange(service: ServiceSummary): string {
  const [now, before] = [numbersOf(service), numbersBefore(service)];
  if (!before) return "";
  const errors = `errors ${formatShare(before.errorShare)} → ${formatShare(now.errorShare)}`;
  const latency = `p95 ${formatLatency(before.p95)} → ${formatLatency(now.p95)}`;
  return [service.has_more_errors && errors, service.is_slower && latency]
    .filter(Boolean)
    .join(", ");
}

/** The heading of a column of rates. A row that counts something else says so. */
export function rateTitle(services: readonly ServiceSummary[]): "Requests/s" | "Records/s" {
  const hasNoRequests = (service: ServiceSummary) => numbersOf(service).counted === OF_RECORDS;
  return services.length > 0 && services.every(hasNoRequests) ? "Records/s" : "Requests/s";
}
