// The cache of all answers. The router fills it before a page is shown, and the pages read it.

import { QueryClient } from "@tanstack/react-query";
import { ApiError } from "./http";
import { outlastOutage } from "./outage";
import { watchAnswers } from "./partial";

/** Whether the server refused the request or timed out on it, and would do so again. */
function isFinal(error: unknown): boolean {
  if (!(error instanceof ApiError)) return false;
  return (error.status >= 400 && error.status < 500) || error.status === 504;
}

export const client = new QueryClient({
  defaultOptions: {
    queries: {
      persister: (load, context, query) =>
        outlastOutage(context.client, query, () => watchAnswers(load, context, query)),
      // A persister would change this default.
      networkMode: "online",
      staleTime: 30_000,
      refetchOnWindowFocus: false,
      retry: (failures, error) => failures < 2 && !isFinal(error),
    },
  },
});
