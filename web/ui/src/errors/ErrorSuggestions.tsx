// What the list of errors lacks: the errors of a looser search.

import { useQuery } from "@tanstack/react-query";
import { suggestions, SUGGESTIONS_KEY } from "../api";
import { Suggestion } from "../explore/Suggestions";
import { recordsPart } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";

/** Stands below the groups, so that none of them moves when it appears. */
export function ErrorSuggestions() {
  const { query, range, times } = useScope();
  const q = recordsPart(query);
  const found = useQuery({
    // The moment is no part of the key, so that a refresh does not ask again.
    queryKey: [SUGGESTIONS_KEY, "errors", q, range],
    queryFn: () => suggestions({ q, ...times, errors: true }),
    retry: false,
  });
  const remarks = found.data?.remarks ?? [];
  if (remarks.length === 0) return null;

  return (
    <section aria-label="Similar queries" className="offers">
      {remarks.map((remark) => (
        <Suggestion key={remark.text} remark={remark} />
      ))}
    </section>
  );
}
