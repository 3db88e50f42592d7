// The way out, where there was one in.

import { useQueryClient } from "@tanstack/react-query";
import { signOut } from "../api";
import { clearHistory } from "../query/history";
import { SESSION_KEY } from "./key";
import { useSession } from "./useSession";

export function SignOut() {
  const client = useQueryClient();
  const asked = useSession();
  const leave = async () => {
    const state = await signOut();
    clearHistory();
    // What one caller was answered is not shown to the next.
    client.removeQueries({ predicate: (query) => query.queryKey[0] !== SESSION_KEY[0] });
    client.setQueryData(SESSION_KEY, state);
  };
  if (!asked.data?.signed_in) return null;
  return (
    <>
      <button type="button" className="button" onClick={() => void leave()}>
        Sign out
      </button>
      {asked.data.user && (
        <p className="w-full text-sm wrap-anywhere text-muted">
          Signed in as {asked.data.user} ({asked.data.scope}, tenant {asked.data.tenant})
        </p>
      )}
    </>
  );
}
