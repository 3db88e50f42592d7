// Logs with request ids, and no spans. `volumes` 2.1.0 fails, `images` is slow for a while, and
// `mailer` has been silent for more than an hour.

import { resource } from "./otlp.mjs";
import { Traffic } from "./traffic.mjs";

function request(traffic, { time, ago }) {
  const id = `req-${traffic.uuid()}`;
  const host = traffic.oneOf(["node-1", "node-2"]);
  const isNew = ago < 20;
  const fails = isNew && traffic.chance(0.5);
  const imageMs = ago > 35 && ago < 50 ? traffic.between(2_000, 3_000) : traffic.between(30, 60);
  const volume = traffic.between(100, 999);
  const line = (service, after, level, message, attributes) => ({
    time: time + after,
    resource: resource(service, {
      host,
      version: service === "volumes" && isNew ? "2.1.0" : "2.0.3",
    }),
    level,
    message,
    attributes: { request_id: id, ...attributes },
  });
  const end = imageMs + 40;
  return [
    line("api", 0, "info", "creating a server"),
    line("images", 4, "info", `fetching image ${traffic.between(1, 20)}`),
    line("images", imageMs, "info", "image is ready", { duration_ms: imageMs - 4 }),
    line("volumes", imageMs + 5, "info", `attaching volume ${volume}`),
    fails
      ? line("volumes", imageMs + 25, "error", `volume ${volume} not attached: quota exceeded`)
      : line("volumes", imageMs + 25, "info", `volume ${volume} attached`),
    ...(ago > 70 ? [line("mailer", imageMs + 30, "info", "confirmation sent")] : []),
    fails
      ? line("api", end, "error", "server not created", { duration_ms: end })
      : line("api", end, "info", "server created", { duration_ms: end }),
  ];
}

export function logsWithIds() {
  const traffic = new Traffic(0x2b3c4d5e);
  return traffic.moments(120).flatMap((moment) => request(traffic, moment));
}
