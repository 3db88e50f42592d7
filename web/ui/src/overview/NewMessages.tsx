// Warnings and errors of the scope whose like was not there in the time before.

import { Link } from "@tanstack/react-router";
import { patterns, type Scoped } from "../api";
import { Failure } from "../design/Notice";
import { allOf, narrowable } from "../query/edit";
import { periodBefore } from "../scope/scope";
import { useScope } from "../scope/ScopeProvider";
import { useAnswer } from "../scope/useAnswer";
import { PatternList } from "../services/PatternList";

const MESSAGES_SHOWN = 5;

function load(scoped: Scoped, signal: AbortSignal) {
  const start = periodBefore(scoped)?.start;
  return patterns({ ...scoped, start, since: scoped.start, limit: MESSAGES_SHOWN }, signal);
}

export function NewMessages() {
  const { query, times, search } = useScope();
  const q = allOf(narrowable(query), "level>=warn");
  const { data, error, refetch } = useAnswer("new-messages", q, load, periodBefore(times) !== null);
  const fresh = data?.patterns.filter((one) => one.new) ?? [];
  if (fresh.length === 0 && !error) return null;
  const more = (data?.new_total ?? 0) - fresh.length;
  return (
    <section className="panel p-3" aria-label="New warnings and errors">
      <h2 className="panel-title mb-1">New warnings and errors</h2>
      {error && <Failure error={error} retry={() => void refetch()} />}
      <PatternList q={q} patterns={fresh} namesServices />
      {more > 0 && (
        <Link to="/explore" search={{ ...search, q, view: "patterns" }} className="link panel-more">
          {more.toLocaleString("en")} more
        </Link>
      )}
    </section>
  );
}
