// 300 services with long names and 1,500 different calls, in two environments. Only staging has
// trouble: version 7.3.0 of one service fails with a long message, and another one is slow.

import { resource } from "./otlp.mjs";
import { Traffic } from "./traffic.mjs";

const TEAMS = ["payments", "fulfilment", "identity", "catalogue", "marketing", "compliance"];
const TOPICS = ["reconciliation", "notification", "recommendation", "authorization", "settlement"];

function tier(role, count) {
  return Array.from({ length: count }, (_, index) => {
    const [team, topic] = [TEAMS[index % TEAMS.length], TOPICS[index % TOPICS.length]];
    return `${team}-platform-${topic}-${role}-eu-central-${String(index).padStart(3, "0")}`;
  });
}

const GATEWAY = "public-edge-gateway-for-customers-and-partners-eu-central";
const FRONTS = tier("frontend", 39);
const MIDDLES = tier("orchestrator", 100);
const STORES = tier("repository", 160);

const FAILING = STORES[7];
const SLOW = STORES[8];

const CALLS_OF_FRONT = 12;
const CALLS_OF_MIDDLE = 10;
/** A service of the middle tier makes this many of its calls in one request. */
const CALLS_AT_ONCE = 3;

const longError = (account) =>
  `could not reserve the settlement amount for account ${account}: the upstream ledger at ` +
  "https://ledger.staging.internal.example.com/api/v3/reservations/by-account-and-currency " +
  "rejected the request because the idempotency key had already been used with a different " +
  "payload in the same accounting period";

/** The records of a tree of calls, one after the other. Failures pass on to the callers. */
function recordsOf(traffic, { trace, env, time, parent }, call) {
  const { service, callees = [], ms = traffic.between(3, 9), error, version } = call;
  const id = traffic.hex(16);
  const below = [];
  let end = time + 1;
  for (const callee of callees) {
    const records = recordsOf(traffic, { trace, env, time: end, parent: id }, callee);
    end += records[0].ms + 1;
    below.push(...records);
  }
  const common = { resource: resource(service, { env, version }), trace };
  const span = {
    ...common,
    id,
    parent,
    kind: "server",
    name: `POST /api/v3/${service.split("-")[2]}/accounts/{account}/transactions/{transaction}`,
    time,
    ms: end - time + ms,
    error: error ?? (below.some((one) => one.error) ? "a call failed" : undefined),
  };
  const logs = error ? [{ ...common, span: id, time: end, level: "error", message: error }] : [];
  return [span, ...logs, ...below];
}

/** In one hour, these requests make every call once or more. */
function rareCalls() {
  const visits = MIDDLES.map(() => 0);
  const middle = (index) => {
    const first = CALLS_AT_ONCE * visits[index]++;
    const store = (_, call) =>
      STORES[(index * CALLS_OF_MIDDLE + ((first + call) % CALLS_OF_MIDDLE)) % STORES.length];
    const stores = Array.from({ length: CALLS_AT_ONCE }, store);
    return { service: MIDDLES[index], callees: stores.map((service) => ({ service })) };
  };
  return FRONTS.map((service, front) => ({
    service,
    callees: Array.from({ length: CALLS_OF_FRONT }, (_, call) =>
      middle((front * CALLS_OF_FRONT + call) % MIDDLES.length),
    ),
  }));
}

function frequentCall(traffic, env, ago) {
  const isStaging = env === "staging";
  const isNew = isStaging && ago < 25;
  const failing = {
    service: FAILING,
    version: isNew ? "7.3.0" : undefined,
    error: isNew && traffic.chance(0.6) ? longError(traffic.between(1e6, 9e6)) : undefined,
  };
  const isSlow = isStaging && ago > 35 && ago < 50;
  const slow = { service: SLOW, ms: isSlow ? traffic.between(1_500, 2_500) : undefined };
  return { service: FRONTS[0], callees: [{ service: MIDDLES[0], callees: [failing, slow] }] };
}

export function manyServices() {
  const traffic = new Traffic(0x4d5e6f70);
  const request = (env, time, front) =>
    recordsOf(
      traffic,
      { trace: traffic.hex(32), env, time },
      { service: GATEWAY, callees: [front] },
    );
  const envOf = (index) => (index % 2 === 0 ? "production" : "staging");
  const rare = rareCalls();
  return [
    ...traffic.moments(rare.length).flatMap(({ index, time }) => {
      const front = index % rare.length;
      return request(envOf(front), time, rare[front]);
    }),
    ...traffic.moments(160).flatMap(({ index, time, ago }) => {
      const env = envOf(index);
      return request(env, time, frequentCall(traffic, env, ago));
    }),
  ];
}
