// What looser searches find. They run after the list has its answer, and once for each search.

import { useQuery } from "@tanstack/react-query";
import { suggestions, SUGGESTIONS_KEY, type Remark, type SuggestedSearch } from "../api";
import { ServiceName } from "../components/Tags";
import { recordsPart, tablePart } from "../query/edit";
import { RemarkText } from "../query/Notes";
import { useAsk } from "../query/useAsk";
import { Message } from "../records/RecordMessage";
import { useScope } from "../scope/ScopeProvider";
import { TimeCell } from "../time/TimeCell";
import "./suggestions.css";

interface SuggestionsProps {
  /** Whether the list has the answer to the present search. */
  isAnswered: boolean;
  /** The remarks that the list shows itself. */
  shown: readonly Remark[] | undefined;
}

/** Stands below a list with rows, so that none of them moves when it appears. */
export function Suggestions({ isAnswered, shown }: SuggestionsProps) {
  const { remarks } = useLooserSearch({ isAnswered, isEmpty: false });
  const offers = remarks.filter(
    ({ kind, text }) => kind === "looser" && !shown?.some((one) => one.text === text),
  );
  if (offers.length === 0) return null;
  return (
    <section aria-label="Similar queries" className="offers">
      {offers.map((remark) => (
        <Suggestion key={remark.text} remark={remark} />
      ))}
    </section>
  );
}

export function useLooserSearch({
  isAnswered,
  isEmpty,
}: {
  isAnswered: boolean;
  isEmpty: boolean;
}) {
  const { query, range, times } = useScope();
  const q = recordsPart(query);
  const found = useQuery({
    // The moment is no part of the key, so that a refresh does not ask again.
    queryKey: [SUGGESTIONS_KEY, q, range, isEmpty],
    // Without its signal, a partial answer does not pass for one of the page's numbers.
    queryFn: () => suggestions({ q, ...times }),
    // No query is looser than the empty one, but its matches may lie at another time.
    enabled: isAnswered && (q !== "" || isEmpty),
    staleTime: Infinity,
    retry: false,
  });
  return { remarks: found.data?.remarks ?? [], isPending: found.isPending, error: found.error };
}

export function Suggestion({ remark }: { remark: SuggestedSearch }) {
  const { query, zone, go } = useScope();
  const ask = useAsk();
  const { start, end, example } = remark;
  // The server was asked about the records, so the steps that make a table of them are added again.
  const run = (q: string) => void ask(`${q} ${tablePart(query)}`.trim());
  return (
    <div role="status" className="@container space-y-1 wrap-anywhere">
      <p>
        <RemarkText remark={remark} onRun={run} />{" "}
        {start && end && (
          <button type="button" className="button" onClick={() => go({ from: start, to: end })}>
            Show them
          </button>
        )}
      </p>
      {example && (
        <div className="flex items-center gap-x-3 rounded-md border border-line bg-surface px-2 py-1 text-xs text-text @max-2xl:flex-wrap">
          <TimeCell time={example.timestamp} zone={zone} />
          <ServiceName name={example.service} className="max-w-32" />
          <span className="min-w-0 flex-1 @max-2xl:basis-full">
            <Message record={example} />
          </span>
        </div>
      )}
    </div>
  );
}
