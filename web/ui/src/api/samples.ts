// Plain answers of the API, of which a test changes what it is about.

import type { JourneyHead, JourneyNode } from "./journeys";
import type { Completeness, LogOrSpan } from "./records";

const START = "2026-11-20T14:00:00.000000000Z";

export const COMPLETE: Completeness = {
  state: "complete",
  reasons: [],
  shards_searched: 0,
  shards_failed: 0,
};

export const LOG: LogOrSpan = {
  kind: "log",
  record_id: "1",
  timestamp: START,
  service: "",
  request_ids: [],
  attributes: {},
  resource: {},
  scope: {},
};

export const NODE: JourneyNode = {
  node_id: "a",
  parent_node_id: null,
  depth: 0,
  service: "",
  name: "",
  label: "",
  kind: "internal",
  start: START,
  corrected_by_ns: 0,
  duration_ns: 1,
  self_time_ns: 0,
  exclusive_time_ns: 0,
  status: "unset",
  critical: false,
  inferred: null,
  missing: false,
  flags: [],
  span: null,
  logs: [],
  logs_total: 0,
  children: 0,
};

export const HEAD: JourneyHead = {
  id: "1",
  trace_ids: [],
  request_ids: [],
  hubs: [],
  start: START,
  end: START,
  duration_ns: 100,
  services: [],
  targets: [],
  nodes_total: 0,
  gaps: [],
  pauses: [],
  groups: [],
  linked: [],
  clock: [],
  completeness: { ...COMPLETE, missing_parents: 0 },
};
