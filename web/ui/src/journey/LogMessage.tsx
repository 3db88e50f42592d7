// The row of a log in a journey.

import type { LogOrSpan } from "../api";
import { Message } from "../records/RecordMessage";

/** The journey names its ids once, at its top. */
const ID_KEYS = ["request_id", "trace_id"];

export function LogMessage({ log }: { log: LogOrSpan }) {
  return <Message record={log} columns={ID_KEYS} />;
}
