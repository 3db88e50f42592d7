// What the server says of itself; asked more often while it does not answer.

import { useQuery } from "@tanstack/react-query";
import { statusQuery } from "../api/outage";

const POLL_MS = 30_000;
const RETRY_MS = 3_000;

export function useStatus() {
  return useQuery({
    ...statusQuery,
    refetchInterval: (query) => (query.state.error ? RETRY_MS : POLL_MS),
  });
}
