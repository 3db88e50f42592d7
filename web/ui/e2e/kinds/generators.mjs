// The kinds of data besides the demo. Each covers the last two hours.

import { bareSpans } from "./bare-spans.mjs";
import { logsWithIds } from "./logs-with-ids.mjs";
import { manyServices } from "./many-services.mjs";
import { plainLogs } from "./plain-logs.mjs";

export const GENERATORS = {
  "plain-logs": plainLogs,
  "logs-with-ids": logsWithIds,
  "bare-spans": bareSpans,
  "many-services": manyServices,
};
