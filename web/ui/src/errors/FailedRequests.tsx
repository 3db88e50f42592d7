// The failed requests that have no error, such as the access lines of a proxy with a status of 503.

import { useQuery } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { suggestions, SUGGESTIONS_KEY } from "../api";
import { Suggestion } from "../explore/Suggestions";
import { recordsPart } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";

/** Stands below the groups, so that none of them moves when it appears. */
export function FailedRequests() {
  const { query, range, times, search } = useScope();
  const navigate = useNavigate();
  const q = recordsPart(query);
  const found = useQuery({
    // The moment is no part of the key, so that a refresh does not ask again.
    queryKey: [SUGGESTIONS_KEY, "errors", q, range],
    queryFn: () => suggestions({ q, ...times, errors: true }),
    retry: false,
  });
  const remark = found.data?.remarks[0];
  if (!remark) return null;

  const open = (offered: string) =>
    void navigate({ to: "/explore", search: { ...search, q: offered, view: "records" } });
  return (
    <section aria-label="Failed requests without an error" className="offers">
      <Suggestion remark={remark} onRun={open} />
    </section>
  );
}
