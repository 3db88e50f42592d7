// Records of the scope, page by page.

import { useEffect, useMemo } from "react";
import {
  completenessOfPages,
  search,
  type ApiError,
  type Completeness,
  type LogOrSpan,
  type Remark,
  type SearchAnswer,
} from "../api";
import { usePages } from "../api/usePages";
import type { Paging } from "../design/NextPage";
import type { Query } from "../query/described";
import { recordsPart } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";

const PAGE_RECORDS = 100;
/** Sorted records have no further page, so that their only one is larger. */
const SORTED_RECORDS = 1_000;

export interface Found {
  records: LogOrSpan[];
  keyOf: (record: LogOrSpan) => string;
  completeness: Completeness | null;
  /** What the server says about the query. */
  remarks: readonly Remark[];
  pending: boolean;
  /** The records are those of the query before. */
  stale: boolean;
  paging: Paging;
  /** There may be more records, but no further page. */
  cut: boolean;
  error: ApiError | null;
  retry: () => void;
}

export function useRecords(
  described: Query,
  byTime: "asc" | "desc",
  fields: readonly string[],
): Found {
  const q = recordsPart(described);
  const { sorted } = described;
  const [order, limit] = sorted ? ["desc" as const, SORTED_RECORDS] : [byTime, PAGE_RECORDS];
  const { times, asOf } = useScope();
  const query = usePages<SearchAnswer>({
    queryKey: ["records", q, times, asOf, order, fields],
    queryFn: ({ pageParam, signal }) =>
      search({ q, ...times, order, fields, cursor: pageParam, limit }, signal),
    placeholderData: (before) => before,
  });
  const pages = query.data?.pages;
  const keys = useMemo(() => keyed(pages ?? []), [pages]);
  // A page that times out may have no record yet, and then no list asks for the next one.
  const { hasNextPage, isFetching, isError, fetchNextPage } = query;
  const isSearching = keys.size === 0 && hasNextPage && !isError;
  useEffect(() => {
    if (isSearching && !isFetching) void fetchNextPage();
  }, [isSearching, isFetching, fetchNextPage]);
  return {
    records: useMemo(() => [...keys.keys()], [keys]),
    keyOf: (record) => keys.get(record) ?? "",
    completeness: completenessOfPages(pages ?? []),
    remarks: pages?.[0]?.remarks ?? [],
    pending: query.isPending || isSearching,
    stale: query.isPlaceholderData,
    paging: query,
    cut: sorted && keys.size === SORTED_RECORDS,
    error: query.error,
    retry: () => void query.refetch(),
  };
}

/** The rows with their keys. `expand` makes several rows of a record; a later page may repeat one. */
function keyed(pages: readonly SearchAnswer[]): Map<LogOrSpan, string> {
  const keys = new Map<string, LogOrSpan>();
  for (const page of pages) {
    const rows = new Map<string, number>();
    for (const record of page.records) {
      const id = `${record.kind}${record.record_id}`;
      rows.set(id, (rows.get(id) ?? 0) + 1);
      const key = `${id} ${rows.get(id)}`;
      if (!keys.has(key)) keys.set(key, record);
    }
  }
  return new Map([...keys].map(([key, record]) => [record, key]));
}
