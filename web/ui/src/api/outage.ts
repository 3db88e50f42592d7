// Holds queries back while the server is away. They do not fail, so a page keeps what it shows.

import { queryOptions, type QueryClient, type Query } from "@tanstack/react-query";
import { ApiError } from "./http";
import { status, type ServerStatus } from "./server";

export const statusQuery = queryOptions<ServerStatus, ApiError>({
  queryKey: ["status"],
  queryFn: ({ signal }) => status(signal),
  retry: false,
});

/** The frame of the page needs these to fail, so that it can say what is wrong. */
const FAIL_AT_ONCE = new Set<unknown>(["status", "session", "query"]);

const isUnreachable = (error: unknown) => error instanceof ApiError && error.unreachable;

/** Runs `load`, and runs it again after each outage that it meets. */
export async function outlastOutage<T>(
  client: QueryClient,
  query: Query,
  load: () => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await load();
    } catch (error) {
      if (!isUnreachable(error) || FAIL_AT_ONCE.has(query.queryKey[0])) throw error;
      // A proxy that gives up on one slow request is no outage.
      if (!(await isAway(client))) throw error;
      await statusAnswered(client);
    }
  }
}

function isAway(client: QueryClient): Promise<boolean> {
  return client.fetchQuery({ ...statusQuery, staleTime: 0 }).then(() => false, isUnreachable);
}

/** The frame of the page polls the status. */
function statusAnswered(client: QueryClient): Promise<void> {
  return new Promise((resolve) => {
    const stop = client.getQueryCache().subscribe(() => {
      const state = client.getQueryState(statusQuery.queryKey);
      if (state?.fetchStatus !== "idle" || isUnreachable(state.error)) return;
      stop();
      resolve();
    });
  });
}
