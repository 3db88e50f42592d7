// Says how many matches the list of requests leaves out, because they have no id.

import { useQuery } from "@tanstack/react-query";
import { count } from "../api";
import { Notice } from "../design/Notice";
import { addCondition, withoutTable } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { counted } from "../text/counted";
import { COUNTED_RECORDS_MAX, useCounts } from "./useCounts";
import { useVolume } from "./useVolume";

export function WithoutIds() {
  const { query, times, asOf, go } = useScope();
  // `id` would also test an attribute of that name.
  const q = addCondition(withoutTable(query), "-request_id:* -trace_id:*");
  // Every span has an id.
  const { value: volume, isSettled } = useVolume(query);
  const mayHaveLogs = volume === null || volume.spans < volume.total;
  // The count of requests has this number too, but is made only for a few records.
  const { withoutId } = useCounts("journeys");
  const hasMany = volume === null || volume.total > COUNTED_RECORDS_MAX;
  const ownCount = useQuery({
    queryKey: ["without-ids", q, times, asOf],
    queryFn: ({ signal }) => count({ q, ...times }, signal),
    enabled: isSettled && mayHaveLogs && hasMany,
    retry: false,
  }).data?.count;
  const records = withoutId ?? ownCount;
  if (!records) return null;
  return (
    <Notice tone="info" className="m-2">
      Not listed: {counted(records, "matching record")} without a trace ID or request ID.{" "}
      <button type="button" className="link" onClick={() => go({ q, view: "records" })}>
        Show {records === 1 ? "it" : "them"}
      </button>
    </Notice>
  );
}
