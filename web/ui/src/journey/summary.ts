// A journey in a few lines of plain text, for a ticket or a chat.

import type { JourneyError, JourneyHead } from "../api";
import { counted } from "../text/counted";
import { visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import { timeParts, timeText } from "./timeParts";

const SERVICES_NAMED = 3;
const IDS_NAMED = 3;

export function totalOf({ services }: JourneyHead, of: "spans" | "logs" | "errors"): number {
  return services.reduce((total, service) => total + service[of], 0);
}

function someOf(texts: readonly string[], most: number): string {
  const rest = texts.length > most ? [`and ${texts.length - most} more`] : [];
  return [...texts.slice(0, most), ...rest].join(", ");
}

/** Returns the exception of an error, or else its text. */
export function errorText({ exception, text }: JourneyError): string {
  if (!exception) return text;
  return [exception.type, exception.message].filter(Boolean).join(": ");
}

interface Facts {
  title: string;
  head: JourneyHead;
  link: string;
}

export function summaryOf({ title, head, link }: Facts): string {
  const times = timeParts(head).map((one) => `${one.name} ${timeText(one)}`);
  const records = [
    counted(totalOf(head, "spans"), "span"),
    counted(totalOf(head, "logs"), "log"),
    counted(totalOf(head, "errors"), "error"),
  ];
  const error = head.first_error;
  const lines = {
    Request: title,
    Start: head.start,
    Duration: formatDuration(head.duration_ns),
    "First error": error && `${error.service}: ${errorText(error)}`,
    "Thrown in": error?.exception?.location,
    "Time by service": someOf(times, SERVICES_NAMED),
    Records: records.join(", "),
    Incomplete: head.completeness.reasons?.join("; "),
    "Request ID": someOf(head.request_ids, IDS_NAMED),
    "Trace ID": someOf(head.trace_ids, IDS_NAMED),
    Link: link,
  };
  return Object.entries(lines)
    .flatMap(([name, text]) => (text ? [`${name}: ${visibleText(text)}`] : []))
    .join("\n");
}
