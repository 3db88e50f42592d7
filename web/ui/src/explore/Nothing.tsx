// A view without rows, and what the server has found in their place.

import { Link } from "@tanstack/react-router";
import type { Completeness, Remark } from "../api";
import { Empty } from "../design/Empty";
import { Failure } from "../design/Notice";
import { useScope } from "../scope/ScopeProvider";
import { describeRange } from "../time/range";
import { Suggestion, useLooserSearch } from "./Suggestions";
import { useVolume } from "./useVolume";

interface NothingProps {
  what: string;
  /** Why the view can be empty although records match. */
  despite?: string;
  /** The empty answer. */
  answer?: { remarks?: readonly Remark[] | undefined; completeness: Completeness | null };
  /** Whether that answer is the one to the present search. True by default. */
  isAnswered?: boolean;
}

export function Nothing({ what, despite, answer, isAnswered = true }: NothingProps) {
  const { range, times, zone } = useScope();
  const looser = useLooserSearch({ isAnswered, isEmpty: true });
  const all = [...(answer?.remarks ?? []), ...looser.remarks];
  const distinct = [...new Map(all.map((remark) => [remark.text, remark])).values()];
  const remarks = distinct.toSorted(
    (a, b) => Number(b.kind === "looser") - Number(a.kind === "looser"),
  );

  const isCut = answer?.completeness?.state === "partial";
  const isLimited = times.start !== undefined || times.end !== undefined;
  const place = isLimited ? ` in ${describeRange(range, zone).replace(/^Last/, "the last")}` : "";
  return (
    <div className="min-w-0 flex-1 overflow-y-auto">
      <Empty title={isCut ? `No ${what} in what could be searched` : `No ${what}${place}`}>
        {despite && <RecordsMatch despite={despite} />}
        {isCut && <p>The rest may have matches. Choose a shorter time range, or name a service.</p>}
        {remarks.map((remark) => (
          <Suggestion key={remark.text} remark={remark} />
        ))}
        {looser.isPending && <p aria-busy>Trying similar queries…</p>}
        {looser.error && <Failure error={looser.error} />}
      </Empty>
    </div>
  );
}

function RecordsMatch({ despite }: { despite: string }) {
  const { query, search } = useScope();
  const { value, stale } = useVolume(query);
  if (stale || !value?.total) return null;
  return (
    <>
      <p>Records match, but {despite}.</p>
      <Link to="/explore" search={{ ...search, view: "records" }} className="button">
        Show the records
      </Link>
    </>
  );
}
