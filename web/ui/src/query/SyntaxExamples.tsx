// The query language by example; each example can be tried.

import { useAsk } from "./useAsk";

export const EXAMPLES: readonly [string, string][] = [
  ["timeout payment", "both words, in any case; timeo* for the rest of a word"],
  ['"connection refused"', "a phrase"],
  ["service:checkout level>=warn", "fields and levels"],
  ["kind:span duration>500ms", "slow spans"],
  ["http.response.status_code>=500", "any attribute, compared as a number"],
  ["-service:web (timeout OR refused)", "not, or, parentheses"],
  ["| p95(duration) by service every 5m", "numbers instead of records"],
  ["| count() by service | where count>100", "steps run in the order written"],
  ["| parse 'took <ms> ms' | sort -ms", "a field from the message, largest first"],
  ["is:root | where journey(level:error)", "requests with an error in any service"],
  ["has:error | where -descendant(has:error)", "where errors begin"],
];

export function SyntaxExamples() {
  const ask = useAsk();
  return (
    <section className="mt-6">
      <h2 className="mb-2 text-sm font-semibold text-muted">Search syntax</h2>
      <ul className="panel divide-y divide-line">
        {EXAMPLES.map(([query, does]) => (
          <li key={query}>
            <button
              type="button"
              className="flex w-full flex-wrap gap-x-4 px-3 py-1.5 text-left text-sm hover:bg-hover"
              onClick={() => void ask(query)}
            >
              <span className="w-84 max-w-full font-mono">{query}</span>
              <span className="text-muted">{does}</span>
            </button>
          </li>
        ))}
      </ul>
    </section>
  );
}
