// What the messages have in common: alike ones in one row, those that are new first.

import { useMemo } from "react";
import type { Pattern, PatternsAnswer } from "../api";
import { DataLine } from "../components/Data";
import { LevelWord, ServiceName } from "../components/Tags";
import { DataTable, type Column } from "../design/DataTable";
import { LoadingRows } from "../design/Loading";
import { Spark } from "../design/Spark";
import { levelOfText } from "../level";
import { addCondition } from "../query/edit";
import { Notes } from "../query/Notes";
import { patternExclusion, patternQuery } from "../query/pattern";
import { QueryFailure } from "../query/QueryProblem";
import { useScope } from "../scope/ScopeProvider";
import { counted } from "../text/counted";
import { visibleText } from "../text/visible";
import { EarlierResults } from "../query/EarlierResults";
import { Nothing } from "./Nothing";
import { Suggestions } from "./Suggestions";
import { usePatterns } from "./usePatterns";

interface PatternsViewProps {
  q: string;
  placeKey: string;
  /** Whether looser queries are offered below the list. */
  suggests?: boolean;
  onShow: (condition: string) => void;
}

export function PatternsView({ q, placeKey, suggests = false, onShow }: PatternsViewProps) {
  const found = usePatterns(q);
  const columns = useMemo(() => columnsOf(onShow), [onShow]);
  if (found.error && !found.data)
    return <QueryFailure text={q} error={found.error} retry={() => void found.refetch()} />;
  const isEmpty = found.data?.patterns.length === 0;
  if (!found.data || (isEmpty && found.isPlaceholderData)) return <LoadingRows />;
  if (isEmpty)
    return (
      <Nothing
        what="log messages"
        despite="none of them is a log with a message"
        answer={found.data}
        isAnswered={!found.isFetching}
      />
    );
  return (
    <div className="flex min-w-0 flex-1 flex-col" aria-busy={found.isPlaceholderData}>
      <EarlierResults isShown={found.isPlaceholderData} />
      <Notes remarks={found.data.remarks} />
      <DataTable
        label="Patterns"
        columns={columns}
        rows={found.data.patterns}
        rowKey={(row) => row.pattern}
        placeKey={placeKey}
        narrow={(row) => (
          <span className="block space-y-0.5">
            <Words row={row} onShow={onShow} />
            <span className="flex items-center gap-3 text-xs text-muted tabular-nums">
              <Services row={row} />
              <Levels row={row} />
              <span className="ml-auto shrink-0">{counted(row.count, "record")}</span>
            </span>
          </span>
        )}
        footer={footerOf(found.data)}
      />
      {suggests && <Suggestions isAnswered={!found.isFetching} shown={found.data.remarks} />}
    </div>
  );
}

function footerOf({ patterns: shown, total, beyond, new_total }: PatternsAnswer): string {
  const all = `${total.toLocaleString("en")} ${total === 1 ? "pattern" : "patterns"}`;
  return [
    shown.length < total ? `The ${shown.length.toLocaleString("en")} most frequent of ${all}` : all,
    beyond > 0 &&
      `${counted(beyond, "record")} ${beyond === 1 ? "is" : "are"} too different to have one`,
    new_total === null && "Not compared with the period before",
  ]
    .filter(Boolean)
    .join(" · ");
}

function columnsOf(onShow: (condition: string) => void): readonly Column<Pattern>[] {
  return [
    {
      id: "count",
      title: "Records",
      width: "72px",
      numeric: true,
      cell: (row) => row.count.toLocaleString("en"),
    },
    {
      id: "time",
      title: "Over time",
      width: "132px",
      cell: (row) => <Spark values={row.buckets} className="h-5 w-32" tone={toneOf(row)} />,
    },
    {
      id: "service",
      title: "Service",
      width: "minmax(90px, 160px)",
      cell: (row) => <Services row={row} />,
    },
    { id: "level", title: "Level", width: "124px", cell: (row) => <Levels row={row} /> },
    {
      id: "message",
      title: "Message",
      width: "minmax(0, 1fr)",
      cell: (row) => <Words row={row} onShow={onShow} />,
    },
  ];
}

/** The highest level, with its number of records unless all have it. */
function Levels({ row }: { row: Pattern }) {
  const highest = row.levels.at(-1);
  if (!highest) return null;
  const all = row.levels.map(({ name, count }) => `${count.toLocaleString("en")} ${name}`);
  return (
    <span className="shrink-0 text-xs text-muted tabular-nums" title={all.join(", ")}>
      {highest.count < row.count && `${highest.count.toLocaleString("en")} × `}
      <LevelWord level={levelOfText(highest.name)} />
    </span>
  );
}

/** The bars count all records, so they have the colour of a level only if all have it. */
function toneOf({ levels: [lowest], count }: Pattern): "quiet" | "warn" | "error" {
  const level = lowest?.count === count ? levelOfText(lowest.name) : "none";
  return level === "error" || level === "fatal" ? "error" : level === "warn" ? "warn" : "quiet";
}

function Services({ row }: { row: Pattern }) {
  const [first, ...others] = row.services;
  return (
    <span className="flex min-w-0 items-center gap-1.5">
      <ServiceName name={first?.name ?? ""} />
      {others.length > 0 && <span className="text-xs text-faint">+{others.length}</span>}
    </span>
  );
}

function Words({ row, onShow }: { row: Pattern; onShow: (condition: string) => void }) {
  return (
    <span className="flex min-w-0 items-center gap-2">
      {row.new && <span className="badge">New</span>}
      <button
        type="button"
        className="row-link h-6 min-w-0 truncate text-left font-mono text-xs"
        title={visibleText(row.pattern)}
        onClick={() => onShow(patternQuery(row.pattern))}
      >
        <DataLine text={row.pattern} />
      </button>
      <Exclude pattern={row.pattern} />
    </span>
  );
}

function Exclude({ pattern }: { pattern: string }) {
  const { query, go } = useScope();
  const exclusion = patternExclusion(pattern);
  if (exclusion === "") return null;
  return (
    <button
      type="button"
      className="link relative z-1 ml-auto h-6 shrink-0 text-xs"
      title="Hide the messages with these words"
      onClick={() => go({ q: addCondition(query, exclusion) })}
    >
      Exclude
    </button>
  );
}
