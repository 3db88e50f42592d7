// Sends the records of a generator as OTLP in JSON.
//
// Every record has a `resource`, a `time` in milliseconds, and perhaps `attributes`. A log has
// `level` and `message`. A span has `name`, `trace`, `id` and `ms`, and perhaps `parent`, `kind`
// and `error`, the text of its status. Its `events` have a `time`, a `name` and `attributes`.

const SEVERITIES = { info: 9, warn: 13, error: 17 };
const SPAN_KINDS = { server: 2, client: 3 };
const STATUS_ERROR = 2;
const BATCH_RECORDS = 1_000;

export function resource(service, { env = "production", version = "1.0.0", host = "node-1" } = {}) {
  return {
    "service.name": service,
    "service.version": version,
    "deployment.environment.name": env,
    "host.name": host,
  };
}

const nanos = (millis) => `${Math.round(millis * 1_000)}000`;

function keyValues(attributes = {}) {
  return Object.entries(attributes).map(([key, value]) => ({
    key,
    value: typeof value === "number" ? { intValue: value } : { stringValue: value },
  }));
}

function logOf({ time, level, message, trace, span, attributes }) {
  return {
    timeUnixNano: nanos(time),
    severityNumber: SEVERITIES[level],
    severityText: level.toUpperCase(),
    body: { stringValue: message },
    traceId: trace,
    spanId: span,
    attributes: keyValues(attributes),
  };
}

function spanOf({ time, ms, name, trace, id, parent, kind, error, attributes, events = [] }) {
  return {
    traceId: trace,
    spanId: id,
    parentSpanId: parent,
    name,
    kind: SPAN_KINDS[kind],
    startTimeUnixNano: nanos(time),
    endTimeUnixNano: nanos(time + ms),
    status: error === undefined ? {} : { code: STATUS_ERROR, message: error },
    attributes: keyValues(attributes),
    events: events.map((event) => ({
      timeUnixNano: nanos(event.time),
      name: event.name,
      attributes: keyValues(event.attributes),
    })),
  };
}

const SIGNALS = [
  {
    path: "v1/logs",
    takes: (record) => "message" in record,
    list: "resourceLogs",
    scopes: (record) => ({ scopeLogs: [{ logRecords: [logOf(record)] }] }),
  },
  {
    path: "v1/traces",
    takes: (record) => "name" in record,
    list: "resourceSpans",
    scopes: (record) => ({ scopeSpans: [{ spans: [spanOf(record)] }] }),
  },
];

export async function sendRecords(base, records) {
  for (const { path, takes, list, scopes } of SIGNALS) {
    const items = records.filter(takes).map((record) => ({
      resource: { attributes: keyValues(record.resource) },
      ...scopes(record),
    }));
    for (let first = 0; first < items.length; first += BATCH_RECORDS) {
      const response = await fetch(`${base}/${path}`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ [list]: items.slice(first, first + BATCH_RECORDS) }),
      });
      if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
    }
  }
}
