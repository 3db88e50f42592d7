// The records of explore.mjs.
import { resource } from "./kinds/otlp.mjs";

/** ASP.NET, Stripe, a short one, xid, KSUID, nanoid, UUID and ULID. */
export const IDS = [
  "0HN7Q2V9K3L1M:00000001",
  "req_HkQzXwPbnTfYra",
  "a7Kq2x",
  "9m4e2mr0ui3e8a215n4g",
  "0ujtsYcgvSTl8PAuAdqWYSMnLOv",
  "V1StGXR8_Z5jdHi6B-myT",
  "5b0d58aa-0fd6-4a52-9d20-6f7a2b1d9c22",
  "01ARZ3NDEKTSV4RRFFQ69G5FAV",
];

const START = Date.now() - 20 * 60_000;
const many = (length, make) => Array.from({ length }, (_, n) => make(n, START + n * 1_000));
const hex = (n, digits) => (n + 1).toString(16).padStart(digits, "a");

/** A line without ids. Every tenth is an error, and comes from another pod and host. */
function job(n, time) {
  const fails = n % 10 === 0;
  const where = resource("cron", { host: fails ? "node-2" : "node-1" });
  return {
    resource: { ...where, "k8s.pod.name": fails ? "cron-b" : "cron-a" },
    time,
    level: fails ? "error" : "info",
    message: `job ${n} ended`,
    // The number of a kind of message, as MongoDB writes it, is no request id.
    attributes: { id: 51_803 },
  };
}

/** A line that begins with its request id, as those of OpenStack do. */
function payment(n, time) {
  return {
    resource: { ...resource("ids"), "k8s.pod.name": "ids-a" },
    time,
    level: "info",
    message: `[${IDS[n]} - -] payment ${n} accepted`,
    attributes: { request_id: IDS[n], "user.id": `a&b ${n}` },
  };
}

/** A span without a kind. In 2.8.0 the free tier fails, in 2.7.3 the other. */
function checkout(n, time) {
  const [isNew, isFree] = [n % 2 === 0, n % 4 < 2];
  return {
    resource: resource("shop", { version: isNew ? "2.8.0" : "2.7.3" }),
    time,
    ms: 10 + n,
    name: "checkout",
    trace: hex(n + 4096, 32),
    id: hex(n + 4096, 16),
    ...(isNew === isFree && { error: "declined" }),
    attributes: {
      tier: isFree ? "free" : "gold",
      items: 2,
      "http.status_code": isNew === isFree ? 500 : 200,
    },
  };
}

export function records() {
  return [...many(400, job), ...many(IDS.length, payment), ...many(80, checkout)];
}
