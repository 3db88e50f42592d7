// The calls between services that users state.

import { get, send } from "./http";
import type { Schemas } from "./schema";

export type StatedCall = Schemas["StatedCall"];
export type StatedCallsAnswer = Schemas["StatedCallsAnswer"];

export function statedCalls(signal?: AbortSignal): Promise<StatedCallsAnswer> {
  return get("/api/v1/stated-calls", {}, signal);
}

export function stateCall(call: StatedCall): Promise<StatedCallsAnswer> {
  return send("put", "/api/v1/stated-calls", {}, call);
}

export function removeStatedCall({ from, to }: StatedCall): Promise<StatedCallsAnswer> {
  return send("delete", "/api/v1/stated-calls", { from, to });
}
