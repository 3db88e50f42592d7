import { Link } from "@tanstack/react-router";
import type { CallSummary } from "../api";
import { DataLine } from "../components/Data";
import { useScope } from "../scope/ScopeProvider";

/** Links the label of a call to the journeys that make it. */
export function CallsLink({ call, className }: { call: CallSummary; className: string }) {
  const { search } = useScope();
  // A call that reaches a service is a request there.
  const kind = call.is_background && call.callee === null && { only: "background" };
  return (
    <Link
      to="/explore"
      search={{ ...search, ...kind, q: call.query, view: "journeys" }}
      className={className}
    >
      <DataLine text={call.label || "(other calls)"} />
    </Link>
  );
}
