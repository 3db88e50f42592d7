// The requests of services. The server defines them (docs/query-language.md, "Requests"); every
// page asks with these conditions and shows these numbers.

import type { ServiceSummary } from "../api";

export const REQUESTS = "is:request";
export const FAILED_REQUESTS = "is:failed";
export const FAILURES = "is:failure";

/** What is counted of a service: the conditions for all of it, and for the part that failed. */
export interface Counted {
  noun: "requests" | "records";
  all: string;
  failed: string;
}

export const OF_REQUESTS: Counted = { noun: "requests", all: REQUESTS, failed: FAILED_REQUESTS };
export const OF_RECORDS: Counted = { noun: "records", all: "", failed: FAILURES };

/** What the pages show of a service: its requests, or without any, its records. */
export interface Numbers {
  counted: Counted;
  count: number;
  /** Per second. */
  rate: number;
  /** 0 to 1. */
  errorShare: number;
  p50: number | null;
  p95: number | null;
  p99: number | null;
}

export function numbersOf(service: NonNullable<ServiceSummary["before"]>): Numbers {
  return {
    counted: service.requests > 0 ? OF_REQUESTS : OF_RECORDS,
    count: service.requests > 0 ? service.requests : service.spans + service.logs,
    rate: service.requests > 0 ? service.request_rate : service.rate,
    errorShare: service.failed_share ?? service.error_ratio,
    p50: service.request_p50_ns,
    p95: service.request_p95_ns,
    p99: service.request_p99_ns,
  };
}

/** The numbers of the time before, if they count the same thing. */
export function numbersBefore(service: ServiceSummary): Numbers | null {
  const before = service.before ? numbersOf(service.before) : null;
  return before?.counted === numbersOf(service).counted ? before : null;
}
