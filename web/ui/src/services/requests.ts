// The requests of services. The server defines them (docs/query-language.md, "Requests"); every
// page asks with these conditions and shows these numbers.

import type { ServiceSummary } from "../api";

export const REQUESTS = "is:request";
export const FAILED_REQUESTS = "is:failed";

/** What the pages show of a service: its requests, or without any, its records. */
export interface Numbers {
  ofRequests: boolean;
  /** Per second. */
  rate: number;
  /** 0 to 1. */
  errorShare: number;
  p50: number | null;
  p95: number | null;
  p99: number | null;
}

export function numbersOf(service: ServiceSummary): Numbers {
  return {
    ofRequests: service.requests > 0,
    rate: service.requests > 0 ? service.request_rate : service.rate,
    errorShare: service.failed_share ?? service.error_ratio,
    p50: service.request_p50_ns,
    p95: service.request_p95_ns,
    p99: service.request_p99_ns,
  };
}
