import { Link } from "@tanstack/react-router";
import type { CallSummary } from "../api";
import { DataLine } from "../components/Data";
import { BACKGROUND } from "../query/background";
import { allOf } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";

/** Links the label of a call to the journeys that make it. */
export function CallsLink({ call, className }: { call: CallSummary; className: string }) {
  const { search } = useScope();
  // Explore lists background calls only for a query that names them.
  const lacksCondition = call.is_background && !call.query.endsWith(` ${BACKGROUND}`);
  const q = allOf(call.query, lacksCondition ? BACKGROUND : "");
  return (
    <Link to="/explore" search={{ ...search, q, view: "journeys" }} className={className}>
      <DataLine text={call.label || "(other calls)"} />
    </Link>
  );
}
