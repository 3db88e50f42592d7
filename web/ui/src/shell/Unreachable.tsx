// One line for all parts of a page while the server does not answer. Once it does, they ask again.

import { useQueryClient } from "@tanstack/react-query";
import { useEffect } from "react";
import { useStatus } from "./useStatus";

export function Unreachable() {
  const client = useQueryClient();
  const unreachable = useStatus().error?.unreachable === true;
  useEffect(() => {
    if (!unreachable) return;
    return () =>
      void client.refetchQueries({ predicate: (query) => query.state.status === "error" });
  }, [unreachable, client]);
  if (!unreachable) return null;
  return (
    <p role="alert" className="shrink-0 bg-error-soft px-4 py-1.5 text-sm text-error">
      Can't reach needle at {location.host}. Trying again every few seconds. Results on this page
      are older.
    </p>
  );
}
