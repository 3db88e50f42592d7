// Spans without kinds, and no logs. `storage` 0.9.0 fails without a text, and `timeline` is slow
// for a while.

import { resource } from "./otlp.mjs";
import { Traffic } from "./traffic.mjs";

function request(traffic, { time, ago }) {
  const trace = traffic.hex(32);
  const host = traffic.oneOf(["node-1", "node-2"]);
  const isNew = ago < 20;
  const action = traffic.oneOf(["compose", "compose", "repost"]);
  const failure = isNew && traffic.chance(0.4) ? { error: "" } : {};
  const storeMs = traffic.between(8, 16);
  const fanOutMs = ago > 35 && ago < 50 ? traffic.between(900, 1_400) : traffic.between(10, 25);
  const span = (service, name, parent, after, ms) => ({
    resource: resource(service, {
      host,
      version: service === "storage" && isNew ? "0.9.0" : "0.8.2",
    }),
    trace,
    id: traffic.hex(16),
    parent: parent?.id,
    name,
    time: time + after,
    ms,
  });
  const root = span("frontend", `/api/post/${action}`, null, 0, storeMs + fanOutMs + 10);
  const post = span("posts", `${action}_post`, root, 1, storeMs + fanOutMs + 7);
  const store = span("storage", "store_post", post, 2, storeMs);
  const fanOut = span("timeline", "write_timeline", post, storeMs + 4, fanOutMs);
  return [
    ...[root, post, store].map((one) => ({ ...one, ...failure })),
    fanOut,
    span("timeline", "redis_update", fanOut, storeMs + 5, fanOutMs - 2),
  ];
}

export function bareSpans() {
  const traffic = new Traffic(0x3c4d5e6f);
  return traffic.moments(120).flatMap((moment) => request(traffic, moment));
}
