// Logs the events on stdin with pino, in the layout that the argument names.
const fs = require("node:fs");
const pino = require("pino");
const pretty = require("pino-pretty");

const stdout = () => pino.destination({ sync: true });
const layouts = {
  "pino-default": () => pino(stdout()),
  "pino-words": () =>
    pino(
      { timestamp: pino.stdTimeFunctions.isoTime, formatters: { level: (level) => ({ level }) } },
      stdout(),
    ),
  "pino-pretty": () => pino(pretty({ sync: true, colorize: false })),
  "pino-pretty-colours": () =>
    pino(pretty({ sync: true, colorize: true, translateTime: "SYS:standard" })),
};

const logger = layouts[process.argv[2]]();
logger.level = "debug";
for (const [number, event] of JSON.parse(fs.readFileSync(0, "utf8")).entries()) {
  const fields = { request_id: event.request_id };
  if (number % 4 === 0) {
    fields.order = { id: 1500023417, created_at: "2019-03-04T05:06:07Z", items: [{ level: 60 }] };
  }
  if (event.failure) {
    fields.err = new Error(event.failure, { cause: new TypeError(event.cause) });
  }
  logger[event.level](fields, event.message);
}
