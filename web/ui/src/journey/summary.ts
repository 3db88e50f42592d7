// A journey in a few lines of plain text, for a ticket or a chat.

import type { JourneyHead, JourneySummary } from "../api";
import { counted } from "../text/counted";
import { visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import { bySelfTime, timeText } from "./serviceTime";

const SERVICES_NAMED = 3;
const IDS_NAMED = 3;

export function totalOf({ services }: JourneyHead, of: "spans" | "logs" | "errors"): number {
  return services.reduce((total, service) => total + service[of], 0);
}

function someOf(texts: readonly string[], most: number): string {
  const rest = texts.length > most ? [`and ${texts.length - most} more`] : [];
  return [...texts.slice(0, most), ...rest].join(", ");
}

interface Facts {
  title: string;
  head: JourneyHead;
  firstError: JourneySummary["first_error"] | undefined;
  link: string;
}

export function summaryOf({ title, head, firstError, link }: Facts): string {
  const times = bySelfTime(head.services).map((one) => `${one.name} ${timeText(one)}`);
  const records = [
    counted(totalOf(head, "spans"), "span"),
    counted(totalOf(head, "logs"), "log"),
    counted(totalOf(head, "errors"), "error"),
  ];
  const lines = {
    Request: title,
    Start: head.start,
    Duration: formatDuration(head.duration_ns),
    "First error": firstError && `${firstError.service}: ${firstError.text}`,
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
