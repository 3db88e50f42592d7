// Orders services by harm, as the server orders root causes: failures first, and then delays. A
// percentile can jump when a few more requests are slow, and that must not hide an outage.

import type { ServiceSummary } from "../api";
import { numbersBefore, numbersOf } from "./requests";

/** Compares two services for a sort that begins with the one that does more harm. */
export function byHarm(a: ServiceSummary | undefined, b: ServiceSummary | undefined): number {
  return addedFailures(b) - addedFailures(a) || (b?.change ?? 0) - (a?.change ?? 0);
}

/** The failures beyond the usual share, if the server has found that they are no chance. */
function addedFailures(service: ServiceSummary | undefined): number {
  if (!service) return 0;
  const before = numbersBefore(service);
  if (before && !service.has_more_errors) return 0;
  const { count, errorShare } = numbersOf(service);
  return count * (errorShare - (before?.errorShare ?? 0));
}
