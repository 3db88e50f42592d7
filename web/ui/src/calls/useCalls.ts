// Asks what the matching services call.

import { serviceCalls } from "../api";
import { useAnswer } from "../scope/useAnswer";

/** Returns the calls of the spans that match `q`; with `target`, only those to it. */
export function useCalls(q: string, target?: string) {
  return useAnswer(`calls ${target ?? ""}`, q, (scoped, signal) =>
    serviceCalls({ ...scoped, target }, signal),
  );
}
