// Logs without any id. `billing` 4.2.0 fails on one host, and `search` states long durations.

import { resource } from "./otlp.mjs";
import { Traffic } from "./traffic.mjs";

const HOSTS = ["node-1", "node-2", "node-3"];

const STACK = `java.sql.SQLTransientConnectionException: Connection is not available
\tat com.zaxxer.hikari.pool.HikariPool.getConnection(HikariPool.java:181)
\tat com.example.billing.InvoiceStore.save(InvoiceStore.java:64)`;

function billing(traffic, { time, ago }) {
  const host = traffic.oneOf(HOSTS);
  const isNew = ago < 25 && host === "node-2";
  const log = { time, resource: resource("billing", { host, version: isNew ? "4.2.0" : "4.1.7" }) };
  const invoice = traffic.between(10_000, 99_999);
  if (!isNew) return { ...log, level: "info", message: `invoice ${invoice} saved` };
  return {
    ...log,
    level: "error",
    message: `invoice ${invoice} not saved: no connection to the database`,
    attributes: {
      "exception.type": "java.sql.SQLTransientConnectionException",
      "exception.stacktrace": STACK,
    },
  };
}

function search(traffic, { time, ago }) {
  const isSlow = ago > 35 && ago < 50;
  return {
    time: time + 900,
    resource: resource("search", { host: traffic.oneOf(HOSTS) }),
    level: isSlow ? "warn" : "info",
    message: `query returned ${traffic.between(0, 400)} hits`,
    attributes: { duration_ms: isSlow ? traffic.between(1_800, 2_600) : traffic.between(20, 60) },
  };
}

function scheduler(traffic, { time }) {
  const message = `job ${traffic.oneOf(["cleanup", "export", "reindex"])} finished`;
  return { time, resource: resource("scheduler"), level: "info", message };
}

export function plainLogs() {
  const traffic = new Traffic(0x1a2b3c4d);
  return [
    ...traffic.moments(300).map((moment) => billing(traffic, moment)),
    ...traffic.moments(180).map((moment) => search(traffic, moment)),
    ...traffic.moments(30).map((moment) => scheduler(traffic, moment)),
  ];
}
