// The most frequent messages of a service.

import { Link } from "@tanstack/react-router";
import { patterns } from "../api";
import { Failure } from "../design/Notice";
import { allOf } from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { useAnswer } from "../scope/useAnswer";
import { PatternList } from "./PatternList";

const MESSAGES_SHOWN = 12;

export function Messages({ q }: { q: string }) {
  const { search } = useScope();
  const logs = allOf(q, "kind:log");
  const { data, error, refetch } = useAnswer("messages", logs, (scoped, signal) =>
    patterns({ ...scoped, limit: MESSAGES_SHOWN }, signal),
  );
  return (
    <section className="panel p-3" aria-label="Messages" aria-busy={!data && !error}>
      <h2 className="panel-title mb-1">Messages</h2>
      {error && <Failure error={error} retry={() => void refetch()} />}
      <PatternList q={logs} patterns={data?.patterns ?? []} />
      <Link
        to="/explore"
        search={{ ...search, q: logs, view: "patterns" }}
        className="link panel-more"
      >
        All messages
      </Link>
    </section>
  );
}
