// The kinds of data besides the demo. Each function fills a server, and returns how many records it
// sent. The generated kinds cover the last two hours.

import { bareSpans } from "./bare-spans.mjs";
import { logsWithIds } from "./logs-with-ids.mjs";
import { manyServices } from "./many-services.mjs";
import { sendRecords } from "./otlp.mjs";
import { plainLogs } from "./plain-logs.mjs";
import { replayRealApp } from "./real-app.mjs";

const generated = (generate) => async (base) => {
  const records = generate();
  await sendRecords(base, records);
  return records.length;
};

export const SENDERS = {
  "real-app": replayRealApp,
  "plain-logs": generated(plainLogs),
  "logs-with-ids": generated(logsWithIds),
  "bare-spans": generated(bareSpans),
  "many-services": generated(manyServices),
};
