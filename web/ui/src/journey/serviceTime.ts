// The own time of the services of a journey.

import type { JourneyService } from "../api";
import { formatDuration } from "../time/duration";

export function bySelfTime(services: readonly JourneyService[]): JourneyService[] {
  return services.toSorted((a, b) => b.self_time_ns - a.self_time_ns || b.logs - a.logs);
}

export function timeText(service: JourneyService): string {
  return `${service.inferred ? "~" : ""}${formatDuration(service.self_time_ns)}`;
}
