// A choice in words. What people typed themselves stays as it is.

import { REQUESTS } from "../services/requests";
import { visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import { clockAt, parseInstant, type Zone } from "../time/instant";
import type { Choice } from "./plan";

const REQUESTS_TO = /^service:"?([^"\s]+)"? is:request$/;

function subject(of: string): string | null {
  if (of === "") return "Records";
  if (of === "is:root") return "Requests";
  if (of === REQUESTS) return "Requests served";
  const service = REQUESTS_TO.exec(of)?.[1];
  return service ? `Requests to ${visibleText(service)}` : null;
}

const CONDITION = /([a-z]+)(?::\(([^)]*)\)|:?(>=\S+|[a-z]\S*))\s*/gy;

/**
 * "Requests to orders that took 230 ms or longer, 14:00 to 14:20"; null where there are no words
 * for it.
 */
export function wordsOf({ of, pick }: Choice, zone: Zone): string | null {
  const about = subject(of);
  if (about === null) return null;
  const words = [about];
  let end = 0;
  for (const match of pick.matchAll(CONDITION)) {
    const [text, field = "", group, single = ""] = match;
    const said = conditionInWords(field, (group ?? single).split(" "), zone);
    if (said === null) return null;
    words.push(said);
    end = match.index + text.length;
  }
  return end === pick.length ? words.join(" ").replace(/ ,/g, ",") : null;
}

function conditionInWords(field: string, tests: readonly string[], zone: Zone): string | null {
  const [from, until] = [tests[0]?.replace(/^>=/, "") ?? "", tests[1]?.replace(/^</, "") ?? ""];
  if (field === "status" && from === "error") return "that failed";
  if (field === "has" && from === "error") return "with an error";
  if (field === "is" && (from === "failed" || from === "failure")) return "that failed";
  if (field === "duration") {
    const [low, high] = [nanosOf(from), nanosOf(until)];
    if (low === null) return null;
    return high === null
      ? `that took ${formatDuration(low)} or longer`
      : `that took ${formatDuration(low)} to ${formatDuration(high)}`;
  }
  if (field === "timestamp") {
    const [first, last] = [clockOf(from, zone), clockOf(until, zone)];
    return first && last ? `from ${first} to ${last}` : null;
  }
  return null;
}

/** The pages and the server write durations in microseconds or nanoseconds. */
function nanosOf(text: string): number | null {
  const [, digits, unit] = /^(\d+)(us|ns)$/.exec(text) ?? [];
  return digits === undefined ? null : Number(digits) * (unit === "us" ? 1000 : 1);
}

function clockOf(text: string, zone: Zone): string | null {
  const instant = parseInstant(text);
  return instant && clockAt(instant, zone).time.slice(0, 8).replace(/:00$/, "");
}
