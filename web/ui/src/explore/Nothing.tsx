// A view without rows: where there would be matches, and which condition rules them out.

import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { histogram, search, type Completeness } from "../api";
import { DataLine } from "../components/Data";
import { Empty } from "../design/Empty";
import { LoadingRows } from "../design/Loading";
import { recordsPart, withoutTable } from "../query/edit";
import { isSuggestion, Notes } from "../query/Notes";
import { useScope } from "../scope/ScopeProvider";
import { clockAt, instantOfMillis } from "../time/instant";
import { describeRange } from "../time/range";
import { advise } from "./advice";

interface NothingProps {
  what: string;
  /** Why the view is empty although records match. */
  despite?: string;
  /** Whether the view shows the notes on its answer itself. */
  hasNotes?: boolean;
}

const isPartial = (completeness?: Completeness) => completeness?.state === "partial";

export function Nothing({ what, despite, hasNotes = false }: NothingProps) {
  const { query, range, times, asOf, zone, search: scope } = useScope();
  const q = recordsPart(query);
  const here = useQuery({
    queryKey: ["any-match", q, times, asOf],
    queryFn: ({ signal }) => search({ q, ...times, limit: 1 }, signal),
    retry: false,
  });
  const suggested = useQuery({
    queryKey: ["suggestion", q, times, asOf],
    queryFn: ({ signal }) => search({ q, ...times, limit: 1, suggest: "true" }, signal),
    enabled:
      !hasNotes &&
      q !== "" &&
      here.data?.records.length === 0 &&
      !isPartial(here.data.completeness),
    retry: false,
  });
  if (here.isPending) return <LoadingRows />;
  const isLimited = times.start !== undefined || times.end !== undefined;
  const place = isLimited ? ` in ${describeRange(range, zone).replace(/^Last/, "the last")}` : "";
  if (here.data?.records[0])
    return (
      <Empty title={`No ${what}${place}`}>
        <p>Records match{despite && `, but ${despite}`}.</p>
        <Link to="/explore" search={{ ...scope, view: "records" }} className="button">
          Show the records
        </Link>
      </Empty>
    );
  if (suggested.isLoading)
    return (
      <Empty title={`No ${what}${place}`}>
        <p aria-busy>Trying similar queries…</p>
      </Empty>
    );
  const isCut = isPartial(here.data?.completeness);
  const notes = (suggested.data ?? here.data)?.notes ?? [];
  const suggestions = notes.filter(isSuggestion);
  const isSuggested = suggestions.length > 0;
  return (
    <Empty title={isCut ? `No ${what} in what could be searched` : `No ${what}${place}`}>
      {!hasNotes && (
        <Notes notes={[...suggestions, ...notes.filter((note) => !isSuggestion(note))]} />
      )}
      {isCut ? (
        <p>The rest may have matches. Choose a shorter time range, or name a service.</p>
      ) : (
        isLimited && here.data && <Elsewhere q={q} onlyMatches={isSuggested} />
      )}
      {q !== "" && !isCut && <Advice />}
      {q !== "" && !isCut && !isSuggested && (
        <p className="text-sm">Words match whole words; add * for the rest of a word.</p>
      )}
    </Empty>
  );
}

/** Says where in all time the matches are. With `onlyMatches`, it is silent if there are none. */
function Elsewhere({ q, onlyMatches }: { q: string; onlyMatches: boolean }) {
  const { asOf, zone, go } = useScope();
  const { data: answer } = useQuery({
    queryKey: ["elsewhere", q, asOf],
    queryFn: ({ signal }) => histogram({ q, buckets: 1000 }, signal),
    retry: false,
  });
  if (!answer) return null;
  const isCut = isPartial(answer.completeness);
  const full = answer.buckets.filter((bucket) => bucket.count > 0);
  const [first, last] = [full[0], full.at(-1)];
  if (!first || !last)
    return onlyMatches ? null : (
      <p>
        {isCut
          ? "Other times could only be searched in part. Try another time range."
          : "No matches at any other time either."}
      </p>
    );
  const [from, until] = [
    Date.parse(first.start),
    Date.parse(last.start) + answer.interval_ns / 1e6,
  ];
  const day = (millis: number) => clockAt(instantOfMillis(millis), zone).date;
  const show = () => go({ from: new Date(from).toISOString(), to: new Date(until).toISOString() });
  return (
    <p>
      {isCut && "At least "}
      {answer.total.toLocaleString("en")} {answer.total === 1 ? "match" : "matches"}{" "}
      {day(from) === day(until) ? `on ${day(from)}` : `from ${day(from)} to ${day(until)}`}.{" "}
      <button type="button" className="button" onClick={show}>
        Show them
      </button>
    </p>
  );
}

function Advice() {
  const { query, times, go } = useScope();
  const advice = useQuery({
    queryKey: ["advice", recordsPart(query), times],
    queryFn: ({ signal }) => advise(withoutTable(query), times, signal),
    retry: false,
  });
  return advice.data?.map((one) => (
    <p key={one.label}>
      <button type="button" className="link text-left" onClick={() => go({ q: one.q })}>
        <DataLine text={one.label} />
      </button>
    </p>
  ));
}
