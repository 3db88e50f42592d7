// Replays the recording of tests/real_app: a shop under OpenTelemetry's stock instrumentation.
//
// All times move by the same whole number of seconds, because nginx's lines have no fractions.

import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";

const RECORDING = new URL("../../../../tests/real_app/recording/", import.meta.url);
const SECOND_NS = 1_000_000_000n;
/** A range that ends shortly before the replay still has every record. */
const END_SECONDS_AGO = 5;

const OTLP_TIME = /(?<=[tT]imeUnixNano":")[1-9]\d*/g;
/** The parts of `[31/Dec/2026:08:14:39 +0000]`. */
const NGINX_TIME = /\[(\d\d)\/(\w{3})\/(\d{4}):([\d:]{8}) \+0000\]/g;

/** Sends the recording so that it ends about now, and returns the number of its records. */
export async function replayRealApp(base) {
  const traces = readExports("traces");
  const logs = readExports("logs");
  const seconds = secondsToMove([...traces, ...logs]);
  for (const [signal, requests] of Object.entries({ traces, logs })) {
    for (const request of requests) {
      await post(`${base}/v1/${signal}`, "application/json", moveExport(request, seconds));
    }
  }
  const accessLog = readFileSync(new URL("nginx.log", RECORDING), "utf8");
  await post(`${base}/api/v1/logs?service=nginx`, "text/plain", moveAccessLog(accessLog, seconds));
  return countSpans(traces) + countLogs(logs) + linesOf(accessLog).length;
}

const linesOf = (text) => text.trimEnd().split("\n");

/** Returns the export requests of a signal as texts. */
function readExports(signal) {
  const compressed = readFileSync(new URL(`${signal}.jsonl.gz`, RECORDING));
  return linesOf(gunzipSync(compressed).toString());
}

function secondsToMove(requests) {
  const times = requests.flatMap((request) => request.match(OTLP_TIME));
  const last = times.reduce((most, time) => Math.max(most, Number(BigInt(time) / SECOND_NS)), 0);
  return Math.floor(Date.now() / 1_000) - END_SECONDS_AGO - last;
}

function moveExport(request, seconds) {
  return request.replaceAll(OTLP_TIME, (time) => `${BigInt(time) + BigInt(seconds) * SECOND_NS}`);
}

function moveAccessLog(text, seconds) {
  return text.replaceAll(NGINX_TIME, (_, ...parts) => {
    const recorded = Date.parse(`${parts.slice(0, 4).join(" ")} GMT`);
    const moved = new Date(recorded + seconds * 1_000);
    const [, day, month, year, clock] = moved.toUTCString().split(" ");
    return `[${day}/${month}/${year}:${clock} +0000]`;
  });
}

function countSpans(requests) {
  return requests
    .flatMap((request) => JSON.parse(request).resourceSpans)
    .flatMap((resource) => resource.scopeSpans)
    .flatMap((scope) => scope.spans).length;
}

function countLogs(requests) {
  return requests
    .flatMap((request) => JSON.parse(request).resourceLogs)
    .flatMap((resource) => resource.scopeLogs)
    .flatMap((scope) => scope.logRecords).length;
}

async function post(url, type, body) {
  const response = await fetch(url, { method: "POST", headers: { "content-type": type }, body });
  if (!response.ok) throw new Error(`${url}: ${response.status} ${await response.text()}`);
}
