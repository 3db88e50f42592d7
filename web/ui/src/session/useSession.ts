// Who is signed in, and how one can sign in.

import { useQuery } from "@tanstack/react-query";
import { session } from "../api";
import { SESSION_KEY } from "./key";

export function useSession() {
  return useQuery({
    queryKey: SESSION_KEY,
    queryFn: ({ signal }) => session(signal),
    staleTime: Infinity,
  });
}
