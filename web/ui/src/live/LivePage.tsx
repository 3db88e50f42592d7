// What happens while I try: new records at the bottom, as in a terminal. A pointer over the list,
// an opened row or scrolling up hold it still, so that a click hits the row that was meant.

import { useQuery } from "@tanstack/react-query";
import { Link, useSearch } from "@tanstack/react-router";
import { useRef, useState } from "react";
import type { LogOrSpan } from "../api";
import { DataLine } from "../components/Data";
import { Empty } from "../design/Empty";
import { Icon } from "../design/Icon";
import { LoadingRows } from "../design/Loading";
import { Notice } from "../design/Notice";
import { useHotkeys } from "../keys/hotkeys";
import { describing, undescribed, type Query } from "../query/described";
import { addCondition, recordsPart, tablePart } from "../query/edit";
import { QueryFailure, QueryProblem } from "../query/QueryProblem";
import { useScope } from "../scope/ScopeProvider";
import { visibleText } from "../text/visible";
import { ITEMS_MAX } from "./buffer";
import type { Connection } from "./follow";
import { highlightColor, useHighlights } from "./highlights";
import "./live.css";
import { LiveList } from "./LiveList";
import { NOT_READING } from "./useReading";
import { useTail, type Tail } from "./useTail";

export function LivePage() {
  const { q = "" } = useSearch({ from: "/live" });
  const scope = useScope();
  // The scope keeps the query of the page before, but a tail follows only that of its address.
  const query = q === scope.q ? scope.query : undescribed(q);
  // Of a table or patterns, as on the other pages, the records before them are shown.
  const isCut = query.error === null && query.result !== "records";
  const records = useQuery({ ...describing(recordsPart(query)), enabled: isCut });
  if (query.error) return <QueryProblem text={q} {...query.error} />;
  if (isCut && records.isPending) return <LoadingRows />;
  const canTail = isCut ? (records.data?.can_tail ?? true) : query.can_tail;
  return canTail ? <Following query={query} /> : <NoTail query={query} />;
}

function NoTail({ query }: { query: Query }) {
  const filter = query.text.slice(0, query.filter_end).trim();
  return (
    <Empty title="This query can't be followed" whole>
      <p>Live shows each record as it comes. A step of this query needs other records, too.</p>
      <p className="space-x-2">
        <Link to="/explore" search={{ q: query.text }} className="button">
          Run it in Explore
        </Link>
        <Link to="/live" search={{ q: filter }} className="button">
          Follow without the steps
        </Link>
      </p>
    </Empty>
  );
}

function Following({ query }: { query: Query }) {
  const q = recordsPart(query);
  const { go } = useScope();
  const [paused, setPaused] = useState(false);
  const [open, setOpen] = useState<ReadonlySet<string>>(new Set());
  const [reading, setReading] = useState(NOT_READING);
  const held = paused || reading.within || reading.scrolledUp || open.size > 0;
  const tail = useTail(q, held);
  const highlights = useHighlights();
  const [naming, setNaming] = useState<string | null>(null);

  const follow = () => {
    setPaused(false);
    setReading(() => NOT_READING);
    setOpen(new Set());
  };
  useHotkeys({
    " ": () => (held ? follow() : setPaused(true)),
    Escape: () => (held ? follow() : false),
    m: () => setNaming(tail.mark()),
  });
  if (tail.error?.status === 400) return <QueryFailure text={q} error={tail.error} />;
  return (
    <div className="flex min-h-0 flex-1 flex-col">
      <h1 className="visually-hidden">Live</h1>
      <div className="live-bar">
        <State connection={tail.connection} held={held} paused={paused} />
        <Rate tail={tail} />
        <Highlights {...highlights} />
        <span className="ml-auto flex flex-wrap gap-1.5">
          <button
            type="button"
            className="button"
            aria-pressed={paused}
            onClick={() => (held ? follow() : setPaused(true))}
          >
            <Icon name={held ? "play" : "pause"} size={12} /> {held ? "Follow" : "Pause"}
          </button>
          <button type="button" className="button" title="m" onClick={() => setNaming(tail.mark())}>
            <Icon name="marker" size={12} /> Marker
          </button>
          <ShareCaught tail={tail} q={q} />
          <button type="button" className="button" onClick={tail.clear}>
            Clear
          </button>
        </span>
      </div>
      <LeftOut query={query} />
      {tail.items.length === 0 ? (
        <Waiting q={q} held={held} failed={tail.connection === "failed"} />
      ) : (
        <LiveList
          tail={tail}
          q={q}
          words={query.words}
          highlights={highlights.words}
          held={held}
          open={open}
          setOpen={setOpen}
          setReading={setReading}
          naming={naming}
          onNamed={() => setNaming(null)}
          onFilter={(added) => go({ q: addCondition(query, added) })}
          follow={follow}
        />
      )}
    </div>
  );
}

function Rate({ tail: { rate, dropped } }: { tail: Tail }) {
  return (
    <>
      <span className="text-muted tabular-nums">{rate.toFixed(rate < 10 ? 1 : 0)}/s</span>
      {dropped > 0 && (
        <span className="text-xs text-faint">
          the latest {ITEMS_MAX.toLocaleString("en")} are kept
        </span>
      )}
    </>
  );
}

function LeftOut({ query }: { query: Query }) {
  if (query.result === "records") return null;
  return (
    <Notice tone="info" className="m-2">
      Live shows the records before <DataLine text={tablePart(query)} className="font-mono" />.{" "}
      <Link to="/explore" search={{ q: query.text }} className="font-medium underline">
        Run all of it in Explore
      </Link>
    </Notice>
  );
}

function Waiting({ q, held, failed }: { q: string; held: boolean; failed: boolean }) {
  const text = failed
    ? "Can't follow. Reload the page to try again."
    : held
      ? "Nothing that was caught matches."
      : "Waiting for matching records…";
  return (
    <div className="space-y-2 p-10 text-center text-muted" role="status">
      <p>{text}</p>
      {q && (
        <p>
          <Link to="/explore" search={{ q, from: "1h" }} className="link">
            Search the last hour
          </Link>
        </p>
      )}
    </div>
  );
}

const STATES: Record<Connection, { word: string; tone: string }> = {
  connecting: { word: "Connecting", tone: "text-info" },
  connected: { word: "Following", tone: "text-ok" },
  reconnecting: { word: "Reconnecting. Missed records will follow.", tone: "text-warn" },
  failed: { word: "Not connected", tone: "text-error" },
};

function State({
  connection,
  held,
  paused,
}: {
  connection: Connection;
  held: boolean;
  paused: boolean;
}) {
  const { word, tone } = STATES[connection];
  const holds = held && connection === "connected";
  return (
    <span
      role="status"
      className={`inline-flex items-center gap-1.5 font-medium ${holds ? "text-muted" : tone}`}
    >
      <span
        aria-hidden="true"
        className={`size-2 rounded-full bg-current ${holds ? "" : "pulse"}`}
      />
      {!holds ? word : paused ? "Paused" : "Paused while you read"}
    </span>
  );
}

/** The caught records as a search: first and last are pinned. */
function ShareCaught({ tail, q }: { tail: Tail; q: string }) {
  const records = tail.items.flatMap((item) => (item.type === "record" ? [item.record] : []));
  const times = timesOf(records);
  if (!times) return null;
  return (
    <Link
      to="/explore"
      search={{ ...(q && { q }), ...times, view: "records", order: "asc" }}
      className="button"
    >
      <Icon name="share" size={12} /> Share these {records.length.toLocaleString("en")}
    </Link>
  );
}

function timesOf(records: readonly LogOrSpan[]): { from: string; to: string } | null {
  const millis = records.map((record) => Date.parse(record.timestamp));
  if (millis.length === 0) return null;
  const first = millis.reduce((a, b) => Math.min(a, b));
  const last = millis.reduce((a, b) => Math.max(a, b));
  return { from: new Date(first).toISOString(), to: new Date(last + 1).toISOString() };
}

interface HighlightsProps {
  words: readonly string[];
  add: (word: string) => void;
  remove: (word: string) => void;
}

function Highlights({ words, add, remove }: HighlightsProps) {
  const input = useRef<HTMLInputElement>(null);
  return (
    <span className="flex flex-wrap items-center gap-1.5">
      {words.map((word, i) => (
        <button
          key={word}
          type="button"
          className="live-word"
          style={{ "--word": highlightColor(i) } as React.CSSProperties}
          onClick={() => remove(word)}
          aria-label={`Remove ${visibleText(word)}`}
        >
          <bdi>{visibleText(word)}</bdi> <Icon name="close" size={10} />
        </button>
      ))}
      <input
        ref={input}
        className="field w-32"
        aria-label="Highlight a word"
        placeholder="Highlight…"
        onKeyDown={(event) => {
          if (event.key !== "Enter") return;
          add(event.currentTarget.value);
          event.currentTarget.value = "";
        }}
      />
    </span>
  );
}
