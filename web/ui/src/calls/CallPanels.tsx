// Lists calls in two panels: those of requests, and the background calls.

import { useState } from "react";
import type { CallsAnswer, CallSummary } from "../api";
import { Notes } from "../query/Notes";
import { CallRow, type Peer } from "./CallRow";
import "./calls.css";
import { entriesOf } from "./entries";

const CALLS_SHOWN = 10;
const BACKGROUND_CALLS_SHOWN = 3;

export function CallPanels({ answer, peer }: { answer: CallsAnswer; peer: Peer }) {
  const { calls, total } = answer;
  return (
    <>
      <Notes remarks={answer.remarks} />
      <CallPanel
        title="Calls by total time"
        calls={calls.filter((call) => !call.is_background)}
        shown={CALLS_SHOWN}
        peer={peer}
      />
      <CallPanel
        title="Background calls"
        hint="They belong to no request, as idle polls do."
        calls={calls.filter((call) => call.is_background)}
        shown={BACKGROUND_CALLS_SHOWN}
        peer={peer}
      />
      {calls.length < total && (
        <p className="text-sm text-muted">
          Only the {calls.length} of {total.toLocaleString("en")} entries with the most time are
          listed. Narrow the query to see the others.
        </p>
      )}
    </>
  );
}

interface CallPanelProps {
  title: string;
  hint?: string;
  calls: readonly CallSummary[];
  /** The number of rows at first. Repeated and failed calls are shown beyond it. */
  shown: number;
  peer: Peer;
}

function CallPanel({ title, hint, calls, shown, peer }: CallPanelProps) {
  const [showsAll, setShowsAll] = useState(false);
  const entries = entriesOf(calls);
  if (entries.length === 0) return null;
  const first = entries.filter(({ call }, i) => i < shown || call.repeated || call.errors > 0);
  const longestNs = Math.max(1, ...entries.map(({ call }) => call.total_ns));
  return (
    <section className="panel p-3" aria-label={title}>
      <div className="mb-1 flex flex-wrap items-baseline gap-x-3">
        <h2 className="panel-title">{title}</h2>
        {hint && <p className="text-xs text-muted">{hint}</p>}
      </div>
      <table className="call-table">
        <thead>
          <tr>
            <th scope="col">Call</th>
            <th scope="col" data-wide data-text>
              {peer === "target" ? "Target" : "Service"}
            </th>
            <th scope="col">Total time</th>
            {["Calls", "Per request", "p95", "Failed"].map((name) => (
              <th key={name} scope="col" data-wide>
                {name}
              </th>
            ))}
          </tr>
        </thead>
        {(showsAll ? entries : first).map((entry) => (
          <CallRow key={keyOf(entry.call)} entry={entry} peer={peer} longestNs={longestNs} />
        ))}
      </table>
      {first.length < entries.length && (
        <button type="button" className="link panel-more" onClick={() => setShowsAll(!showsAll)}>
          {showsAll ? "Show fewer" : `Show all ${entries.length}`}
        </button>
      )}
    </section>
  );
}

function keyOf({ query, statement }: CallSummary): string {
  return `${query}\n${statement}`;
}
