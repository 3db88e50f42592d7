// The cache of all answers. The router fills it before a page is shown, and the pages read it.

import { QueryClient } from "@tanstack/react-query";
import { ApiError } from "./http";
import { outlastOutage } from "./outage";
import { watchAnswers } from "./partial";

export const client = new QueryClient({
  defaultOptions: {
    queries: {
      persister: (load, context, query) =>
        outlastOutage(context.client, query, () => watchAnswers(load, context, query)),
      // A persister would change this default.
      networkMode: "online",
      staleTime: 30_000,
      refetchOnWindowFocus: false,
      // A question that the server refused is not asked again; one that it did not hear is.
      retry: (failures, error) =>
        failures < 2 && !(error instanceof ApiError && error.status >= 400 && error.status < 500),
    },
  },
});
