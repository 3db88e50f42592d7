// Lists where the time of a journey went: to its services, and to the targets that they waited for.

import type { JourneyHead, JourneyService } from "../api";
import { formatDuration } from "../time/duration";

export interface TimePart {
  key: string;
  name: string;
  nanos: number;
  spans: number;
  errors: number;
  /** Null for a target. */
  service: JourneyService | null;
}

/** Returns the parts, the largest first. */
export function timeParts({ services, targets }: JourneyHead): TimePart[] {
  const own = services.map((service) => ({
    key: `service ${service.name}`,
    name: service.name,
    nanos: service.self_time_ns - service.waiting_time_ns,
    spans: service.spans,
    errors: service.errors,
    service,
  }));
  const waited = targets.map((target) => ({
    key: `target ${target.kind} ${target.name}`,
    name: target.name,
    nanos: target.total_ns,
    spans: target.calls,
    errors: target.errors,
    service: null,
  }));
  const logsOf = (part: TimePart) => part.service?.logs ?? 0;
  return [...own, ...waited].sort((a, b) => b.nanos - a.nanos || logsOf(b) - logsOf(a));
}

export function timeText({ service, nanos }: TimePart): string {
  return `${service?.inferred ? "~" : ""}${formatDuration(nanos)}`;
}
