// Whether needle receives and keeps everything, in a few words; the status page has the rest.

import { Link } from "@tanstack/react-router";
import type { ServerStatus } from "../api";
import { useStatus } from "./useStatus";

/** A sender that was refused longer ago has been fixed, or given up. */
const RECENT_MS = 15 * 60_000;
const FREE_SHARE_LOW = 0.05;

export interface Health {
  tone: "ok" | "warn" | "error";
  word: string;
}

export function healthOf(answer: ServerStatus, now: number): Health {
  if (answer.not_ready.length > 0) return { tone: "error", word: "Not accepting data" };
  if (answer.partial.length > 0) return { tone: "warn", word: "Partly readable" };
  const { disk } = answer;
  if (disk && disk.free_bytes < disk.total_bytes * FREE_SHARE_LOW)
    return { tone: "warn", word: "Disk almost full" };
  const refused = answer.refused.filter(
    (sender) => now - Date.parse(sender.last) < RECENT_MS,
  ).length;
  if (refused > 0)
    return { tone: "warn", word: `${refused} ${refused === 1 ? "sender" : "senders"} refused` };
  return { tone: "ok", word: "Server healthy" };
}

export function HealthDot() {
  const query = useStatus();
  const { tone, word }: Health = query.error
    ? { tone: "error", word: "Unreachable" }
    : query.data
      ? healthOf(query.data, Date.now())
      : { tone: "ok", word: "Status" };
  return (
    <Link
      to="/status"
      search={{}}
      className="shell-health"
      data-tone={tone}
      aria-label={`Status: ${word}`}
      title="Status of needle"
    >
      <span aria-hidden="true" className="size-2 rounded-full bg-current" />
      <span className={`max-sm:hidden ${tone === "ok" ? "text-muted" : ""}`}>{word}</span>
    </Link>
  );
}
