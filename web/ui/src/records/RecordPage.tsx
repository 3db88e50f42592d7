// One record: its fields, and the lines that its file, pod, instance, host or service wrote around it.

import { Link, useNavigate, useParams, useSearch } from "@tanstack/react-router";
import { useState } from "react";
import type { ContextAnswer, LogOrSpan } from "../api";
import { DataLine } from "../components/Data";
import { Empty } from "../design/Empty";
import { Icon } from "../design/Icon";
import { LoadingRows } from "../design/Loading";
import { Failure } from "../design/Notice";
import { Segments } from "../design/Segments";
import { useScope } from "../scope/ScopeProvider";
import { LinesAround } from "./LinesAround";
import { RecordDetail } from "./RecordDetail";
import { useAround, type Around } from "./useAround";

export function RecordPage() {
  const { id } = useParams({ from: "/record/$id" });
  const { at = "", same } = useSearch({ from: "/record/$id" });
  const { search } = useScope();
  const around = useAround(id, at, same);
  const middle = around.data?.pages.find((page) => page.record.record_id === id);
  if (middle) return <Found around={around} middle={middle} />;
  if (at !== "" && !around.error) return <LoadingRows />;
  const isGone = around.error?.status === 404 && !around.error.isPartial;
  return (
    <Empty title={isGone ? "No such record" : "The record could not be loaded"} whole>
      {isGone && <p>It was deleted, it has expired, or the link is from another server.</p>}
      {!isGone && around.error && (
        <Failure error={around.error} retry={() => void around.refetch()} />
      )}
      {at === "" && <p>The link lacks the time of the record. Copy all of it.</p>}
      <Link to="/explore" search={{ ...search, view: "records" }} className="button">
        Search the records
      </Link>
    </Empty>
  );
}

function Found({ around, middle }: { around: Around; middle: ContextAnswer }) {
  const { zone, search, go } = useScope();
  const navigate = useNavigate();
  const [wrap, setWrap] = useState(false);
  const { record, sources } = middle;
  const source = sources.find((one) => one.same === middle.same);
  const near = { ...(search.tz && { tz: search.tz }), ...timesAround(record), view: "records" };
  const filter = (q: string) => void navigate({ to: "/explore", search: { ...near, q } });
  return (
    <div className="flex min-h-0 flex-1 flex-col">
      <header className="page-head">
        <h1 className="text-lg font-semibold">Lines around</h1>
        <Segments
          label="Lines of the same"
          options={sources.map(({ same }) => ({ value: same, label: capitalized(same) }))}
          value={middle.same}
          onChange={(same) => go({ same })}
        />
        <DataLine
          text={source ? [source.value, ...source.within].join(" · ") : ""}
          className="min-w-24 flex-1 truncate font-mono text-sm text-muted"
        />
        <button type="button" className="button" aria-pressed={wrap} onClick={() => setWrap(!wrap)}>
          Wrap
        </button>
        <Link to="/explore" search={{ ...near, q: source?.query ?? "" }} className="button">
          <Icon name="search" /> Search these
        </Link>
      </header>
      <div className="flex min-h-0 flex-1 max-lg:flex-col">
        <LinesAround
          key={`${record.record_id} ${middle.same}`}
          around={around}
          middle={middle}
          wrap={wrap}
          onFilter={filter}
        />
        <aside
          aria-label="The record"
          className="shrink-0 overflow-y-auto border-line-strong bg-sunken max-lg:h-[42%] max-lg:border-t lg:w-[460px] lg:border-l"
        >
          <h2 className="panel-title px-4 pt-3">The marked record</h2>
          <RecordDetail record={record} words={[]} zone={zone} onFilter={filter} isOnItsPage />
        </aside>
      </div>
    </div>
  );
}

const capitalized = (word: string) => word.charAt(0).toUpperCase() + word.slice(1);

const AROUND_MS = 15 * 60_000;

function timesAround({ timestamp }: LogOrSpan): { from: string; to: string } {
  const moved = (by: number) => new Date(Date.parse(timestamp) + by).toISOString();
  return { from: moved(-AROUND_MS), to: moved(AROUND_MS) };
}
