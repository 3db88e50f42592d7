// The end of a list that has a further page.

import type { UseInfiniteQueryResult } from "@tanstack/react-query";
import { Failure } from "./Notice";

/** The state of a list that is read page by page. */
export type Paging = Pick<
  UseInfiniteQueryResult<unknown>,
  "hasNextPage" | "isFetching" | "isFetchNextPageError" | "error" | "fetchNextPage"
>;

/** Asks for the next page. After a failure, only the reader asks for it again. */
export function loadNextPage(paging: Paging) {
  if (paging.hasNextPage && !paging.isFetching && !paging.isFetchNextPageError)
    void paging.fetchNextPage();
}

/** Says that the next page is loading, or why it has failed. */
export function NextPage({ paging }: { paging: Paging }) {
  if (!paging.error || !paging.isFetchNextPageError || paging.isFetching) return "Loading more";
  return <Failure error={paging.error} retry={() => void paging.fetchNextPage()} />;
}
