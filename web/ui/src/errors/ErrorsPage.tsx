// Which errors are there, since when, and which are new?

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useSearch } from "@tanstack/react-router";
import { useMemo } from "react";
import { errorGroups, type ErrorsAnswer } from "../api";
import { DataTable, type Sorting } from "../design/DataTable";
import { Empty } from "../design/Empty";
import { LoadingRows } from "../design/Loading";
import { highestOf } from "../design/Spark";
import { recordsPart } from "../query/edit";
import { Notes } from "../query/Notes";
import { QueryFailure, QueryProblem } from "../query/QueryProblem";
import { ALL_TIME } from "../scope/scope";
import { WholeRequests } from "../query/WholeRequests";
import { useScope } from "../scope/ScopeProvider";
import { counted } from "../text/counted";
import { groupColumns, NarrowGroup } from "./columns";
import { ErrorSuggestions } from "./ErrorSuggestions";
import { FoldedGroups } from "./FoldedGroups";
import { foldGroups } from "./folding";
import { GroupDetail } from "./GroupDetail";

/** How many groups are asked for: at first, and after each "Show more". */
const LIMITS = [100, 300, 1_000] as const;
const TREND_BUCKETS = 24;
const SORTS = [
  ["requests", "Most requests"],
  ["count", "Most records"],
  ["first", "First seen"],
  ["last", "Last seen"],
] as const;

export function ErrorsPage() {
  const address = useSearch({ from: "/errors" });
  const { q: typed, query, times, asOf, go } = useScope();
  const q = recordsPart(query);
  const limit = LIMITS.find((one) => String(one) === address.limit) ?? LIMITS[0];
  const found = useQuery({
    queryKey: ["error-groups", q, times, asOf, limit],
    queryFn: ({ signal }) => errorGroups({ q, ...times, limit, buckets: TREND_BUCKETS }, signal),
    placeholderData: keepPreviousData,
    enabled: !query.error,
    retry: false,
  });
  const answer = found.data;
  const hasRequests = answer?.groups.some((group) => group.requests > 0) ?? false;
  const sorts = SORTS.filter(([id]) => hasRequests || id !== "requests");
  const wanted = address.sort ?? "requests";
  const sorting = {
    id: wanted === "requests" && !hasRequests ? "count" : wanted,
    desc: address.order !== "asc",
  };
  if (query.error) return <QueryProblem text={typed} {...query.error} />;
  return (
    <div className="flex min-h-0 flex-1 flex-col" aria-busy={found.isPlaceholderData}>
      <header className="page-head">
        <h1 className="text-lg font-semibold">Errors</h1>
        {answer && (
          <p className="text-sm text-muted tabular-nums">
            {answer.total_requests > 0 &&
              `${counted(answer.total_requests, "affected request")} · `}
            {counted(answer.total, "error")} in {counted(answer.total_groups, "group")}
          </p>
        )}
        <select
          aria-label="Sort"
          className="field ml-auto sm:hidden"
          value={sorting.id}
          onChange={(event) => go({ sort: event.target.value, order: "" })}
        >
          {sorts.map(([id, label]) => (
            <option key={id} value={id}>
              {label}
            </option>
          ))}
        </select>
      </header>
      {answer ? (
        <Groups answer={answer} sorting={sorting} limit={limit} />
      ) : found.error ? (
        <QueryFailure text={q} error={found.error} retry={() => void found.refetch()} />
      ) : (
        <LoadingRows />
      )}
    </div>
  );
}

function Groups(props: { answer: ErrorsAnswer; sorting: Sorting; limit: number }) {
  const { answer, sorting, limit } = props;
  const { search, zone, go } = useScope();
  const { groups, total_groups: total } = answer;
  const rows = useMemo(() => foldGroups(groups), [groups]);
  const trendMax = highestOf(rows.map((group) => group.trend));
  const columns = useMemo(() => groupColumns(rows, zone, trendMax), [rows, zone, trendMax]);
  const more = LIMITS.find((one) => one > limit);
  return (
    <>
      <Notes remarks={answer.remarks} />
      {groups.length === 0 ? (
        <NoErrors />
      ) : (
        <DataTable
          label="Error groups"
          columns={columns}
          rows={rows}
          rowKey={(group) => group.id}
          placeKey={`errors ${JSON.stringify([search, sorting])}`}
          sorting={sorting}
          onSort={({ id, desc }) => go({ sort: id, order: desc ? "" : "asc" })}
          unfoldsOnClick
          detail={(group) => (
            <>
              <FoldedGroups groups={group.folded} />
              <GroupDetail group={group} />
            </>
          )}
          narrow={(group) => <NarrowGroup group={group} zone={zone} trendMax={trendMax} />}
        />
      )}
      {groups.length < total && (
        <p className="flex flex-wrap items-center gap-x-3 border-t border-line px-4 py-2 text-sm text-muted">
          Showing and sorting the {groups.length.toLocaleString("en")} most frequent of{" "}
          {counted(total, "group")}.
          {more ? (
            <button type="button" className="button" onClick={() => go({ limit: String(more) })}>
              Show more
            </button>
          ) : (
            " Narrow the query to see the others."
          )}
        </p>
      )}
      <ErrorSuggestions />
    </>
  );
}

function NoErrors() {
  const { q, times, go } = useScope();
  return (
    <Empty title={q ? "No errors match in this time" : "No errors in this time"}>
      <p>Failed spans and responses, and logs of the level error or above, are grouped here.</p>
      <p className="flex flex-wrap gap-2">
        <WholeRequests />
        {q && (
          <button type="button" className="button" onClick={() => go({ q: "" })}>
            Clear the query
          </button>
        )}
        {times.start && (
          <button type="button" className="button" onClick={() => go({ from: ALL_TIME, to: "" })}>
            Search all time
          </button>
        )}
      </p>
    </Empty>
  );
}
