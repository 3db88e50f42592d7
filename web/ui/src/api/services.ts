// Services: how much they do, how often they fail, how slow they are, whom they call.

import { get, type Scoped } from "./http";
import { OR_PART } from "./partial";
import type { Schemas } from "./schema";

export type ServiceSummary = Schemas["Service"];
export type ServicesAnswer = Schemas["ServicesAnswer"];
export type GraphNode = Schemas["GraphNode"];
export type GraphEdge = Schemas["GraphEdge"];
export type GraphAnswer = Schemas["GraphAnswer"];
export type CallsAnswer = Schemas["CallsAnswer"];
export type CallSummary = Schemas["CallSummary"];
export type WhyAnswer = Schemas["WhyAnswer"];
export type Cause = Schemas["Cause"];

/** Percentiles of a large range are then off by at most 0.4 %. */
const fast = ({ q, start, end }: Scoped) => ({ q, start, end, approximate: true, ...OR_PART });

/** The services, each compared with the time before the range. */
export function servicesByChange(p: Scoped, signal?: AbortSignal): Promise<ServicesAnswer> {
  return get("/api/v1/services", { ...fast(p), baseline: "previous" }, signal);
}

export function serviceGraph(p: Scoped, signal?: AbortSignal): Promise<GraphAnswer> {
  return get("/api/v1/services/graph", { ...fast(p), targets: true }, signal);
}

export function serviceCalls(
  { q, start, end, target }: Scoped & { target: string | undefined },
  signal?: AbortSignal,
): Promise<CallsAnswer> {
  return get("/api/v1/services/calls", { q, start, end, target, ...OR_PART }, signal);
}

export function why({ q, start, end }: Scoped, signal?: AbortSignal): Promise<WhyAnswer> {
  return get("/api/v1/why", { q, start, end, ...OR_PART }, signal);
}
