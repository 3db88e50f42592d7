// Calls every route in the OpenAPI description of the empty needle at NEEDLE_URL, rightly and
// wrongly, and validates each response against that description. ADMIN_TOKEN and INGEST_TOKEN are
// tokens of one tenant.

import assert from "node:assert/strict";
import { validatorOf } from "./schemas.mjs";

const { NEEDLE_URL, ADMIN_TOKEN, INGEST_TOKEN } = process.env;
const description = await (await fetch(`${NEEDLE_URL}/api/openapi.json`)).json();
const problemsOf = validatorOf(description);

const TRACE = "4bf92f3577b34da6a3ce929d0e0e4736";
const REQUEST = "7c9e6679-7425-40de-944b-e07fc1f90ae7";

/** Valid values of the parameters that a route requires, by name. */
const REQUIRED = {
  id: TRACE,
  name: "service",
  prefix: TRACE.slice(0, 8),
  q: "level:error",
  pick: "failed",
};

const RULE = { name: "errors", query: "level:error | count() by service", labels: { a: "b" } };
const FORMAT = '[[ingest.line_formats]]\nservice = "shop"\nid_key = "job"';

/** The calls of a route beside the plain one. Each has the status that it must get. */
const CALLS = {
  "get /api/v1/search": [
    { query: { limit: 1, fields: "service,duration" } },
    { query: { q: "nowhere:1" } },
    { query: { q: "(" }, status: 400 },
  ],
  "get /api/v1/count": [{ query: { q: "nowhere:1" } }],
  "get /api/v1/aggregate": [
    { query: { q: "| count(), p95(duration) by service, nowhere every 1m" } },
    { query: { q: "| count()" }, headers: { accept: "text/csv" } },
    { query: { q: "| count()" }, headers: { accept: "image/png" }, status: 406 },
  ],
  "post /api/v1/sql": [{ body: { query: "SELECT * FROM spans" } }],
  "get /api/v1/histogram": [{ query: { by: "service", limit: 1 } }, { query: { q: "nothing" } }],
  "get /api/v1/latency": [{ query: { q: "nothing" } }],
  "get /api/v1/patterns": [{ query: { since: "1" } }, { query: { q: "nothing" } }],
  "get /api/v1/compare": [{ query: { q: "name:SELECT" } }],
  "get /api/v1/compare/plan": [{ query: { q: "", pick: "slowest" } }],
  "get /api/v1/journeys": [{ query: { sort: "slowest", fields: "db.system" } }],
  "get /api/v1/journey/{id}/diff": [
    { query: { with: REQUEST } },
    { query: { with: "no-such-id-1234" }, status: 404 },
  ],
  "get /api/v1/services": [
    { query: { baseline: "previous", start: new Date(Date.now() - 30_000).toISOString() } },
  ],
  "get /api/v1/context": [{ query: { time: "1" }, status: 404 }],
  "get /api/v1/ids/in-text": [
    { query: { text: `see ${TRACE}` } },
    { query: { text: TRACE.slice(0, 8) } },
  ],
  "put /api/v1/boards/{name}": [
    { body: { panels: [{ title: "Errors", query: "has:error", show: "chart" }] } },
    { body: { panels: [], version: 0 }, status: 409 },
  ],
  "get /api/v1/journey/{id}": [
    { query: { corrected: true, limit: 2 } },
    { path: { id: "no-such-id-1234" }, status: 404 },
  ],
  "get /api/v1/journey/{id}/skeleton": [{ path: { id: "no-such-id-1234" }, status: 404 }],
  "get /api/v1/tail": [{ query: { backfill: 100 } }],
  "put /api/v1/saved-searches/{name}": [{ body: { query: "a", link: "/explore?q=a" } }],
  "put /api/v1/alerts/rules/{name}": [
    { path: RULE, body: { ...RULE, every: "1s" } },
    { path: RULE, body: { ...RULE, query: "(" }, status: 400 },
  ],
  "post /api/v1/alerts/preview": [
    { body: { rule: RULE, start: new Date(Date.now() - 600_000).toISOString() } },
    { body: { rule: RULE, cursor: "none" }, status: 400 },
  ],
  "put /api/v1/formats": [{ body: { settings: FORMAT } }, { body: { settings: "[" }, status: 400 }],
  "post /api/v1/formats/preview": [{ body: { service: "shop", settings: FORMAT } }],
  "put /api/v1/stated-calls": [
    { body: { from: "web", to: "shop" } },
    { body: { from: "web", to: "web" }, status: 400 },
  ],
  "delete /api/v1/stated-calls": [{ query: { from: "web", to: "shop" } }],
  "post /mcp": [
    { body: { jsonrpc: "2.0", id: 1, method: "tools/list" } },
    { body: { jsonrpc: "2.0", method: "notifications/initialized" }, status: 202 },
    { body: {}, headers: { accept: "application/json" }, status: 406 },
  ],
  "post /api/v1/session": [
    { body: { token: ADMIN_TOKEN } },
    { body: { token: INGEST_TOKEN }, status: 403 },
    { body: { token: "wrong" }, status: 401 },
  ],
  "post /api/v1/logs": [
    { body: [{ msg: "a", time: "2026-01-02 03:04:05" }, ...Array(1100).fill(1)] },
    ...Array.from({ length: 2 }, () => ({ body: { msg: "b" }, headers: { "idempotency-key": 1 } })),
    { body: {}, query: { timezone: "Nowhere" }, status: 400 },
    { body: {}, headers: { "content-type": "image/png" }, status: 415 },
  ],
  "delete /api/v1/records": [
    { query: { id: "no-such-id-1234" } },
    { query: { q: "bounced", dry_run: true } },
  ],
  "post /api/v1/admin/retention": [{ query: { change: "0" }, status: 400 }],
};

// The description leaves the forms of Loki, Tempo and Jaeger to their own manuals.
const operations = Object.entries(description.paths)
  .flatMap(([path, item]) =>
    Object.entries(item).map(([method, operation]) => ({ ...operation, method, path })),
  )
  .filter(({ tags }) => !tags?.includes("grafana"))
  // They answer with redirects, which oidc.mjs follows.
  .filter(({ path }) => !path.includes("/oidc"))
  // They need the cookie of a user, which oidc.mjs has.
  .filter(
    ({ method, path }) => !path.endsWith("/login") && `${method} ${path}` !== "put /api/v1/session",
  );
const nameOf = ({ method, path }) => `${method} ${path}`;

/** A request with a gap, a group, a missing parent, an exception, a link and a service that logs. */
async function sendJourney() {
  const start = Date.now() - 60_000;
  const at = (millis) => `${start + millis}000000`;
  const attributes = (values) =>
    Object.entries(values).map(([key, stringValue]) => ({ key, value: { stringValue } }));
  const spanId = (number) => String(number).padStart(16, "0");
  const span = (number, parent, name, kind, [from, to], more) => ({
    traceId: TRACE,
    spanId: spanId(number),
    parentSpanId: parent ? spanId(parent) : "",
    name,
    kind,
    startTimeUnixNano: at(from),
    endTimeUnixNano: at(to),
    ...more,
  });
  const exception = attributes({ "exception.type": "Declined", "exception.message": "no money" });
  const services = {
    web: [
      span(1, 0, "GET /cart", 2, [0, 1000], {
        attributes: attributes({ "request.id": REQUEST }),
        links: [{ traceId: "1".repeat(32), spanId: spanId(9), traceState: "a=b", flags: 1 }],
      }),
      span(2, 1, "pay", 3, [10, 200]),
      ...[3, 4, 5, 6, 7].map((number) =>
        span(number, 1, "SELECT", 3, [200 + number, 201 + number], {
          attributes: attributes({ "db.system": "postgresql" }),
        }),
      ),
    ],
    pay: [
      span(8, 2, "charge", 2, [5, 100], {
        status: { code: 2, message: "declined" },
        events: [{ timeUnixNano: at(50), name: "exception", attributes: exception }],
        droppedEventsCount: 1,
      }),
      span(10, 99, "refund", 5, [40_000, 39_999]),
    ],
  };
  const resourceSpans = Object.entries(services).map(([name, spans]) => ({
    resource: { attributes: attributes({ "service.name": name }) },
    scopeSpans: [{ scope: { name: "test" }, spans }],
  }));
  const time = new Date(start + 300).toISOString();
  const line = { time, service: "mail", level: "error", request_id: REQUEST, msg: "bounced" };
  for (const [path, body] of [
    ["/v1/traces", { resourceSpans }],
    ["/api/v1/logs", [{ ...line, to: { list: [1, null] } }]],
  ]) {
    assert.equal((await request({ method: "post", path }, { body })).status, 200);
  }
  const [record] = (await (await request({ method: "get", path: "/api/v1/search" }, {})).json())
    .records;
  Object.assign(REQUIRED, { record_id: record.record_id, time: record.timestamp });
}

function request({ method, path, parameters = [] }, call) {
  const { token = ADMIN_TOKEN, body } = call;
  const url = new URL(NEEDLE_URL);
  url.pathname = path.replace(/\{(\w+)\}/g, (_, name) => call.path?.[name] ?? REQUIRED[name]);
  const required = parameters.filter((one) => one.in === "query" && one.required);
  const query = Object.fromEntries(required.map(({ name }) => [name, REQUIRED[name]]));
  url.search = call.search ?? new URLSearchParams({ ...query, ...call.query });
  const headers = {
    // No page is a client of /mcp.
    ...(path === "/mcp"
      ? { accept: "application/json, text/event-stream" }
      : { origin: NEEDLE_URL }),
    ...(token && { authorization: `Bearer ${token}` }),
    ...(body !== undefined && { "content-type": "application/json" }),
    ...call.headers,
  };
  const signal = AbortSignal.timeout(120_000);
  return fetch(url, { method: method.toUpperCase(), headers, body: JSON.stringify(body), signal });
}

/** The events of a tail up to its first heartbeat. */
async function eventsOf(response) {
  let text = "";
  for await (const chunk of response.body.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    if (/^event: heartbeat\n(.+\n)*\n/m.test(text)) break;
  }
  return [...text.matchAll(/^event: (.*)\n(?:id: .*\n)?data: (.*)\n\n/gm)].map(
    ([, event, data]) => ({ event, data: JSON.parse(data) }),
  );
}

/** Makes a call, validates the response, and returns its status. */
async function check(operation, call) {
  const response = await request(operation, call);
  const what = `${nameOf(operation)} ${JSON.stringify(call).slice(0, 200)}: ${response.status}`;
  const type = response.headers.get("content-type")?.split(";")[0];
  const schema = operation.responses[response.status]?.content?.[type]?.schema;
  const isStream = type === "text/event-stream";
  const text = isStream ? "" : await response.text();
  // The description leaves the bodies of /mcp to its protocol.
  if (operation.path === "/mcp" && !schema?.$ref) {
    assert.ok(operation.responses[response.status], `${what} is not described: ${text}`);
    if (response.status === 200) assert.ok(JSON.parse(text).result, `${what} ${text}`);
    return response.status;
  }
  assert.ok(schema, `${what} as ${type} is not described: ${text}`);
  const values = isStream
    ? await eventsOf(response)
    : [type === "application/json" ? JSON.parse(text) : text];
  assert.ok(values.length > 0, `${what} has no events`);
  for (const value of values) assert.deepEqual(problemsOf(schema, value), [], `${what} ${text}`);
  return response.status;
}

/** The calls whose status is known for every route. */
function wrongCalls({ path, security, parameters = [], requestBody }) {
  const scope = security?.[0].token[0];
  const hasQuery = scope !== "ingest" && parameters.some((one) => one.in === "query");
  // The routes of boards and saved searches ignore an unknown parameter, as released.
  const hasRole = parameters.some((one) => one.name === "role");
  const badQuery = hasRole ? { search: "role=a&role=b" } : { query: { unknown: 1 } };
  return [
    scope && { token: "", status: 401 },
    scope && scope !== "ingest" && { token: INGEST_TOKEN, status: 403 },
    hasQuery && { ...badQuery, status: 400 },
    hasRole && !requestBody && { query: { unknown: 1, role: "" } },
    requestBody && { status: path === "/mcp" ? 415 : 400 },
  ].filter(Boolean);
}

// The validator itself must find a missing field and an undeclared one, also within a composition.
const inferredNode = { $ref: "#/components/schemas/InferredNode" };
const inference = { node: 1, reason: "", confidence: 1, candidates: [] };
assert.deepEqual(problemsOf(inferredNode, inference), []);
assert.notDeepEqual(problemsOf(inferredNode, { ...inference, other: 1 }), []);
assert.notDeepEqual(problemsOf(inferredNode, { node: 1 }), []);

assert.deepEqual(
  Object.keys(CALLS).filter((name) => !operations.some((one) => nameOf(one) === name)),
  [],
);
await sendJourney();
// A sender that is refused appears in the status.
await request({ method: "post", path: "/v1/nowhere" }, {});
let count = 0;
// Routes that only read come last, so that they show what the others have stored.
for (const operation of operations.sort((a, b) => (a.method === "get") - (b.method === "get"))) {
  const calls = CALLS[nameOf(operation)] ?? [];
  // The plain call lacks what some routes need, so any described status is right for it. It
  // would delete the journey, so a route that changes data gets only its own calls.
  const isPlain = operation.method === "get" || calls.length === 0;
  const statuses = isPlain ? [await check(operation, {})] : [];
  for (const call of [...calls, ...wrongCalls(operation)]) {
    statuses.push(await check(operation, call));
    assert.equal(
      statuses.at(-1),
      call.status ?? 200,
      `${nameOf(operation)} ${JSON.stringify(call)}`,
    );
  }
  // No retention waits here. Its confirmation has the answer of its preview.
  const maySucceed = nameOf(operation) !== "post /api/v1/admin/retention";
  assert.ok(
    statuses.includes(200) || !maySucceed,
    `${nameOf(operation)} never succeeded: add a call to CALLS`,
  );
  count += statuses.length;
}
console.log(`${count} responses of ${operations.length} routes fit the description`);
