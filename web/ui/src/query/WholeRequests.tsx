// A way on from an empty page. A query selects records, and often only the first service of a
// request has the field that it names.

import { useScope } from "../scope/ScopeProvider";
import { wholeRequests } from "./edit";

export function WholeRequests({ className = "button" }: { className?: string }) {
  const { query, go } = useScope();
  const q = wholeRequests(query);
  if (q === null) return null;
  return (
    <button type="button" className={className} onClick={() => go({ q })}>
      Look in the whole requests that match
    </button>
  );
}
