// An empty store needs the first steps, not an empty chart.

import { useQuery } from "@tanstack/react-query";
import { search } from "../api";
import { useScope } from "../scope/ScopeProvider";
import { useSession } from "../session/useSession";

export const STORE_KEY = ["store-is-empty"] as const;
const POLL_MS = 1_500;

export function useStoreIsEmpty(): boolean {
  const { refresh } = useScope();
  const probe = useQuery({
    queryKey: STORE_KEY,
    queryFn: async ({ client, signal }) => {
      const isEmpty = (await search({ q: "*", limit: 1 }, signal)).records.length === 0;
      // The first record is newer than the range of the page that waited for it. An effect would
      // miss an answer that arrives while one page replaces another.
      if (!isEmpty && client.getQueryData(STORE_KEY) === true) refresh();
      return isEmpty;
    },
    staleTime: Infinity,
    refetchInterval: (query) => (query.state.data === true ? POLL_MS : false),
  });
  // A reader with a filter cannot send the first record.
  return !useSession().data?.filter && probe.data === true;
}
