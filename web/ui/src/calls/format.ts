// Writes the numbers of calls as text.

import type { CallSummary } from "../api";
import { counted } from "../text/counted";
import { formatDuration } from "../time/duration";

export function formatPerRequest(calls: number | null): string {
  if (calls === null) return "–";
  if (calls < 0.01) return "< 0.01";
  return calls.toLocaleString("en", { maximumFractionDigits: calls < 1 ? 2 : 1 });
}

/** Writes the columns that a phone has no room for: "40 calls · 1 per request · p95 9 ms". */
export function describeCalls(call: CallSummary): string {
  return [
    counted(call.calls, "call"),
    call.calls_per_request !== null && `${formatPerRequest(call.calls_per_request)} per request`,
    `p95 ${formatDuration(call.p95_ns)}`,
    call.errors > 0 && `${call.errors.toLocaleString("en")} failed`,
  ]
    .filter(Boolean)
    .join(" · ");
}

/** Writes the tokens of calls to models: "1,440 input tokens · 540 output tokens". */
export function describeTokens(calls: readonly CallSummary[]): string {
  const sides = (["input", "output"] as const).flatMap((side) => {
    const stated = calls.flatMap((call) => call[`${side}_tokens`] ?? []);
    const sum = stated.reduce((all, tokens) => all + tokens, 0);
    return stated.length > 0 ? [counted(sum, `${side} token`)] : [];
  });
  return sides.join(" · ");
}
