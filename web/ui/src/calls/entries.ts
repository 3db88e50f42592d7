// Arranges the calls of an answer as the rows of a table.
//
// A *transport* is an HTTP request by which the client of a model or a database makes its calls.
// Its time is in those calls, so it gets no row beside them.

import type { CallSummary } from "../api";

/** One row of a table of calls. */
export interface Entry {
  call: CallSummary;
  /** The statement, from where it differs from the others with the same label. */
  excerpt: string | null;
  transports: CallSummary[];
  /** Whether the transports also carry the calls of other rows. */
  sharesTransports: boolean;
}

/** An excerpt begins at least so many characters before the difference. */
const CONTEXT_LENGTH = 12;

/** Returns the rows in the order of the calls. Transports go to the first row of their target. */
export function entriesOf(calls: readonly CallSummary[]): Entry[] {
  return calls.flatMap((call) => {
    const ofTarget = calls.filter(
      (one) => one.service === call.service && one.target === call.target,
    );
    const carried = ofTarget.filter((one) => !one.is_transport);
    if (call.is_transport && carried.length > 0) return [];
    const transports = carried[0] === call ? ofTarget.filter((one) => one.is_transport) : [];
    const twins = carried.filter((one) => one !== call && one.label === call.label);
    return [
      { call, excerpt: excerptOf(call, twins), transports, sharesTransports: carried.length > 1 },
    ];
  });
}

function excerptOf({ statement }: CallSummary, twins: readonly CallSummary[]): string | null {
  if (statement === null) return null;
  const shared = twins.map((twin) => commonLength(statement, twin.statement ?? ""));
  const start = statement.lastIndexOf(" ", Math.max(0, ...shared) - CONTEXT_LENGTH);
  return start > CONTEXT_LENGTH ? `…${statement.slice(start)}` : statement;
}

function commonLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length += 1;
  return length;
}
