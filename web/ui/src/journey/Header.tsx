// What the journey is, in one line: the request, how long it took, its ids. What is missing is said
// below it, and nothing where all is there.

import { Link } from "@tanstack/react-router";
import type { JourneyHead } from "../api";
import { DataLine } from "../components/Data";
import { CopyButton } from "../design/Copy";
import { Icon } from "../design/Icon";
import { Notice } from "../design/Notice";
import { shortenId } from "../ids/shorten";
import { useScope } from "../scope/ScopeProvider";
import { visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import { parseInstant } from "../time/instant";
import { TimeCell } from "../time/TimeCell";
import { counted } from "../text/counted";
import { FLAG_MISSING, labelOf, serviceOf, type JourneyModel } from "./model";
import { untilPause } from "./ownTime";
import { eventCount } from "./events";
import { totalOf } from "./summary";
import { SummaryMenu } from "./SummaryMenu";

interface HeaderProps {
  head: JourneyHead;
  model: JourneyModel;
  loading: boolean;
  finished: boolean;
  reload: () => void;
}

export function Header({ head, model, loading, finished, reload }: HeaderProps) {
  const { zone, search } = useScope();
  const root = model.flags.findIndex((flags) => (flags & FLAG_MISSING) === 0);
  const name =
    root < 0
      ? ""
      : labelOf(model, root) === "logs only"
        ? serviceOf(model, root)
        : labelOf(model, root);
  const errors = totalOf(head, "errors");
  const events = eventCount(model.nodes ?? []);
  return (
    <header className="journey-head">
      <Link
        to="/explore"
        search={search}
        className="icon-button -ml-2"
        aria-label="Back to the results"
        title="Results (Esc)"
      >
        <Icon name="back" size={16} />
      </Link>
      <h1 className="min-w-0 truncate text-lg font-semibold tracking-tight">
        <DataLine text={name || "Journey"} />
      </h1>
      <Duration head={head} />
      <span className="text-sm text-muted">
        <TimeCell time={head.start} zone={zone} exact />
      </span>
      <span className="text-sm text-muted tabular-nums max-sm:hidden">
        {counted(totalOf(head, "spans"), "span")} · {counted(totalOf(head, "logs"), "log")} ·{" "}
        {events > 0 && `${counted(events, "event")} · `}
        <span className={errors > 0 ? "font-medium text-error" : ""}>
          {counted(errors, "error")}
        </span>
      </span>
      <Ids head={head} />
      <SummaryMenu title={name} head={head} />
      <Missing head={head} loading={loading} finished={finished} reload={reload} />
    </header>
  );
}

function Duration({ head }: { head: JourneyHead }) {
  const own = untilPause(head, parseInstant(head.start));
  return (
    <>
      <span className="text-lg tabular-nums">{formatDuration(own ?? head.duration_ns)}</span>
      {own !== null && (
        <span className="text-sm text-muted tabular-nums" title="Press 0 to see the whole time">
          with later records {formatDuration(head.duration_ns)}
        </span>
      )}
    </>
  );
}

/** An id padded with zeros is the same id. */
const core = (id: string) => id.toLowerCase().replaceAll("-", "").replace(/^0+/, "");

const IDS_SHOWN = 3;

function Ids({ head }: { head: JourneyHead }) {
  const all = [
    ...(head.request_ids ?? []).map((id) => ({ kind: "request", id })),
    ...(head.trace_ids ?? []).map((id) => ({ kind: "trace", id })),
  ];
  const ids = all.filter(
    (one, i) => all.findIndex((other) => core(other.id) === core(one.id)) === i,
  );
  return (
    <span className="flex min-w-0 flex-wrap items-center gap-x-3 text-sm text-muted">
      {ids.slice(0, IDS_SHOWN).map(({ kind, id }) => (
        <span key={id} className="inline-flex items-center" title={visibleText(id)}>
          {kind}&nbsp;<bdi className="font-mono text-xs">{shortenId(visibleText(id))}</bdi>
          <CopyButton text={id} label={`Copy ${kind} ID`} />
        </span>
      ))}
      {ids.length > IDS_SHOWN && (
        <span title={ids.map((one) => one.id).join("\n")}>and {ids.length - IDS_SHOWN} more</span>
      )}
      {head.linked.slice(0, 3).map((one) => (
        <Link
          key={one.trace_id}
          to="/journey/$id"
          params={{ id: one.trace_id }}
          search={{}}
          className="link"
        >
          {one.incoming ? "linked from" : "links to"} {shortenId(one.trace_id)}
        </Link>
      ))}
    </span>
  );
}

function Missing({ head, loading, finished, reload }: Omit<HeaderProps, "model">) {
  const { state, reasons = [] } = head.completeness;
  if (!finished)
    return (
      <span role="status" className="text-sm text-muted">
        Loading {counted(head.nodes_total ?? 0, "span")}…
      </span>
    );
  const all = reasons.map(visibleText);
  if (state === "complete" && all.length === 0) return null;
  // A filter may hide records, and another try shows no more.
  if (state === "complete")
    return <p className="w-full text-sm text-muted first-letter:uppercase">{all.join("; ")}</p>;
  return (
    <div className="w-full">
      <Notice tone={state === "arriving" ? "info" : "warn"}>
        <span className="font-semibold">
          {state === "arriving" ? "Still arriving" : "Incomplete"}
        </span>
        {all.length > 0 && <span className="data">: {all.join("; ")}</span>}{" "}
        <button type="button" className="link" disabled={loading} onClick={reload}>
          {loading ? "Loading…" : "Retry"}
        </button>
      </Notice>
    </div>
  );
}
