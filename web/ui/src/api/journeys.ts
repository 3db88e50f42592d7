// Journeys: all records of one request in one tree, and lists of them.

import { get, type Scoped, type Times } from "./http";
import type { Completeness, LogOrSpan } from "./records";

export interface JourneyService {
  name: string;
  spans: number;
  logs: number;
  errors: number;
  /** Its share of the time of the journey, without waiting for calls. */
  self_time_ns: number;
  /** It sent no span: its place in the tree is inferred. */
  inferred: boolean;
}

export interface Inference {
  reason: string;
  confidence: number;
  /** Nodes that may as well be the one above it; empty where that is decided. */
  candidates?: string[];
}

export interface JourneyNode {
  node_id: string;
  parent_node_id?: string | null;
  depth: number;
  service?: string;
  name?: string;
  kind?: string;
  start: string;
  /** By how much the start was corrected; the times of its records are as they were sent. */
  corrected_by_ns?: number;
  duration_ns: number;
  self_time_ns?: number;
  status?: string;
  critical?: boolean;
  inferred?: Inference | null;
  missing?: boolean;
  flags?: string[];
  span?: LogOrSpan | null;
  logs?: LogOrSpan[];
  /** How many logs belong here, on all pages. */
  logs_total?: number;
  children?: number;
}

/** Where a span of the critical path had neither child nor log. */
export interface SilentGap {
  node_id: string;
  start: string;
  duration_ns: number;
}

/** Spans of one service and name below one parent. */
export interface SiblingGroup {
  /** Null for roots. */
  parent_node_id: string | null;
  service: string;
  name: string;
  kind: string;
  count: number;
  errors: number;
  total_ns: number;
  slowest_node_id: string;
  slowest_ns: number;
}

export interface ClockOffset {
  service: string;
  instance?: string | null;
  offset_ns: number;
  confidence: number;
}

export interface LinkedJourney {
  id?: string;
  trace_id?: string;
  span_id?: string | null;
  incoming?: boolean;
}

/** What is said of a journey as a whole. */
export interface JourneyHead {
  id: string;
  trace_ids?: string[];
  request_ids?: string[];
  hubs?: { id: string; reason: string }[];
  start: string;
  end: string;
  duration_ns: number;
  services: JourneyService[];
  nodes_total?: number;
  /** Only a skeleton has it: names its state of the journey in a cursor. */
  snapshot?: string;
  gaps?: SilentGap[];
  /** Long times without any record, in time order. The request's own time ends at the first. */
  pauses?: { start: string; duration_ns: number }[];
  groups?: SiblingGroup[];
  linked?: LinkedJourney[];
  clock?: ClockOffset[];
  completeness: Completeness;
}

export interface Journey extends JourneyHead {
  nodes: JourneyNode[];
  next_cursor?: string | null;
}

/** Few different texts, and which of them each node has. */
export interface Dictionary {
  values: string[];
  codes: number[];
}

/**
 * The whole tree as columns, in pre-order; what is said of few nodes is listed with their places.
 */
export interface Skeleton extends JourneyHead {
  columns: {
    node_id: string[];
    /** The place of the node above; -1 for a root. */
    parent: number[];
    service: Dictionary;
    name: Dictionary;
    kind: Dictionary;
    status: Dictionary;
    start_after_ns: number[];
    duration_ns: number[];
    self_time_ns: number[];
    logs: number[];
    log_errors: number[];
  };
  critical: number[];
  missing: number[];
  inferred: (Inference & { node: number })[];
  flags: { node: number; flags: string[] }[];
}

/** One line of a list of journeys. */
export interface JourneySummary {
  id: string;
  start: string;
  duration_ns: number;
  /** Service and operation of the root. */
  root: string;
  services: string[];
  spans: number;
  logs: number;
  errors: number;
  /** The error that the others follow from. */
  first_error: { service: string; text: string } | null;
}

export interface JourneysAnswer {
  journeys: JourneySummary[];
  next_cursor?: string | null;
  completeness: Completeness;
}

export type JourneysSort = "newest" | "slowest";

export interface JourneysParameters extends Scoped {
  sort?: JourneysSort;
  limit: number;
  cursor?: string | undefined;
}

export function journeys(p: JourneysParameters, signal?: AbortSignal): Promise<JourneysAnswer> {
  const { q, start, end, sort, cursor } = p;
  return get("/api/v1/journeys", { q, start, end, sort, cursor, limit: String(p.limit) }, signal);
}

/** An operation of a service, with its self time over many journeys. */
export interface TimeSpentStep {
  service: string;
  name: string;
  /** The service only logs: its time is estimated. */
  inferred: boolean;
  calls: number;
  journeys: number;
  self_time_ns: number;
}

/** The journeys that an answer was made from: all, or a random sample. */
export interface InferredFrom {
  ids: number;
  of: number;
  more: boolean;
}

export interface TimeSpentAnswer {
  steps: TimeSpentStep[];
  journeys: InferredFrom;
  total_ns: number;
  completeness: Completeness;
}

export function timeSpent(
  p: Scoped & { limit?: number },
  signal?: AbortSignal,
): Promise<TimeSpentAnswer> {
  return get(
    "/api/v1/journeys/time",
    { q: p.q, start: p.start, end: p.end, limit: p.limit?.toString() },
    signal,
  );
}

export interface FoundId {
  id: string;
  kind: "trace" | "request" | "span";
  last_seen: string;
  service: string;
}

export interface IdsAnswer {
  ids: FoundId[];
  more: boolean;
  start: string | null;
  end: string | null;
  completeness: Completeness;
}

/** Ids by their first 8 or more characters. */
export function idsByPrefix(
  p: Times & { prefix: string },
  signal?: AbortSignal,
): Promise<IdsAnswer> {
  return get("/api/v1/ids", { prefix: p.prefix, start: p.start, end: p.end }, signal);
}

export interface JourneyParameters {
  id: string;
  inferred: boolean;
  corrected: boolean;
  cursor?: string | undefined;
  limit: number;
}

export function journey(p: JourneyParameters, signal?: AbortSignal): Promise<Journey> {
  return get(
    `/api/v1/journey/${encodeURIComponent(p.id)}`,
    {
      inferred: String(p.inferred),
      corrected: String(p.corrected),
      limit: String(p.limit),
      cursor: p.cursor,
    },
    signal,
  );
}

/** The whole tree without attributes and texts. */
export function skeleton(
  p: Omit<JourneyParameters, "cursor" | "limit">,
  signal?: AbortSignal,
): Promise<Skeleton> {
  return get(
    `/api/v1/journey/${encodeURIComponent(p.id)}/skeleton`,
    { inferred: String(p.inferred), corrected: String(p.corrected) },
    signal,
  );
}

/** The address of a journey, for a curl line. */
export function journeyAddress(id: string): string {
  return `${location.origin}/api/v1/journey/${encodeURIComponent(id)}`;
}
