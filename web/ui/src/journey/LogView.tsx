// Every log and span event of the request in time order, over the full width.

import { useMemo, type ReactNode } from "react";
import { search, type JourneyHead, type LogOrSpan, type SearchAnswer } from "../api";
import { usePages } from "../api/usePages";
import type { Filter } from "../components/RecordFields";
import { LevelWord, ServiceName } from "../components/Tags";
import { DataTable, type Column } from "../design/DataTable";
import { Empty } from "../design/Empty";
import { LoadingRows } from "../design/Loading";
import { loadNextPage, NextPage } from "../design/NextPage";
import { Failure } from "../design/Notice";
import { levelOf } from "../level";
import { condition } from "../query/edit";
import { RecordDetail } from "../records/RecordDetail";
import { LogMessage } from "./LogMessage";
import { useScope } from "../scope/ScopeProvider";
import { formatSigned } from "../time/duration";
import { parseInstant } from "../time/instant";
import { TimeCell, timeColumnWidth } from "../time/TimeCell";
import { eventLogs } from "./events";
import { inTimeOrder, timeOfLog } from "./logTime";
import type { JourneyModel } from "./model";

interface LogViewProps {
  head: JourneyHead;
  model: JourneyModel;
  onFilter: Filter;
  onTimeline: () => void;
}

export function LogView({ head, model, onFilter, onTimeline }: LogViewProps) {
  const own = useMemo(() => inTimeOrder(model.logs), [model]);
  if (model.nodes === null) return <FetchedLogs head={head} onFilter={onFilter} />;
  if (own.length === 0) return <NoLogs onTimeline={onTimeline} />;
  return (
    <Lines
      head={head}
      logs={own}
      onFilter={onFilter}
      footer={`${own.length.toLocaleString("en")} lines`}
    />
  );
}

function NoLogs({ onTimeline }: Pick<LogViewProps, "onTimeline">) {
  return (
    <Empty title="This request has no logs">
      <p>A log belongs to a request if it has its trace ID or its request ID.</p>
      <button type="button" className="button" onClick={onTimeline}>
        Show the timeline
      </button>
    </Empty>
  );
}

const PAGE_LOGS = 1_000;
const IDS_MAX = 200;

/** Those of a large journey are read page by page. */
function FetchedLogs({ head, onFilter }: Pick<LogViewProps, "head" | "onFilter">) {
  const ids = [...(head.trace_ids ?? []), ...(head.request_ids ?? [])].slice(0, IDS_MAX);
  const q = `(kind:log OR event:*) (${ids.map((id) => condition("id", id)).join(" OR ")})`;
  const query = usePages<SearchAnswer>({
    queryKey: ["journey-logs", q],
    queryFn: ({ pageParam, signal }) =>
      search({ q, order: "asc", cursor: pageParam, limit: PAGE_LOGS }, signal),
  });
  const logs = useMemo(() => {
    const records = query.data?.pages.flatMap((page) => page.records) ?? [];
    return inTimeOrder(records.flatMap((one) => (one.kind === "span" ? eventLogs(one) : [one])));
  }, [query.data]);
  if (query.error && logs.length === 0)
    return (
      <div className="p-4">
        <Failure error={query.error} retry={() => void query.refetch()} />
      </div>
    );
  if (query.isPending) return <LoadingRows />;
  return (
    <Lines
      head={head}
      logs={logs}
      onFilter={onFilter}
      onEnd={() => loadNextPage(query)}
      footer={
        query.hasNextPage ? (
          <NextPage paging={query} />
        ) : (
          `${logs.length.toLocaleString("en")} lines`
        )
      }
    />
  );
}

interface LinesProps {
  head: JourneyHead;
  logs: readonly LogOrSpan[];
  onFilter: Filter;
  onEnd?: () => void;
  footer: ReactNode;
}

/** "+3.11 ms": how long after the beginning of the journey. */
function timeAfter(start: string, record: LogOrSpan): string {
  const origin = parseInstant(start);
  return origin ? formatSigned(timeOfLog(record.timestamp, origin, 0)) : "";
}

function Lines({ head, logs, onFilter, onEnd, footer }: LinesProps) {
  const { zone } = useScope();
  const columns = useMemo<readonly Column<LogOrSpan>[]>(() => {
    return [
      {
        id: "after",
        title: "After",
        width: "76px",
        numeric: true,
        cell: (record) => <span className="text-muted">{timeAfter(head.start, record)}</span>,
      },
      {
        id: "time",
        title: "Time",
        width: timeColumnWidth([head.start], zone),
        wideOnly: true,
        cell: (record) => <TimeCell time={record.timestamp} zone={zone} exact />,
      },
      {
        id: "service",
        title: "Service",
        width: "minmax(90px, 160px)",
        cell: (record) => <ServiceName name={record.service ?? ""} />,
      },
      {
        id: "level",
        title: "Level",
        width: "56px",
        cell: (record) => <LevelWord level={levelOf(record)} />,
      },
      {
        id: "message",
        title: "Message",
        width: "minmax(0, 1fr)",
        cell: (record) => <LogMessage log={record} />,
      },
    ];
  }, [head, zone]);
  if (logs.length === 0)
    return <p className="p-6 text-muted">No log line carries an ID of this request.</p>;
  return (
    <DataTable
      label="Log"
      columns={columns}
      rows={logs}
      rowKey={(record) => String(record.record_id)}
      placeKey={`log ${head.id}`}
      unfoldsOnClick
      narrow={(record) => (
        <span className="block space-y-0.5">
          <span className="flex items-center gap-2 text-sm">
            <ServiceName name={record.service ?? ""} />
            <LevelWord level={levelOf(record)} />
            <span className="ml-auto text-muted tabular-nums">{timeAfter(head.start, record)}</span>
          </span>
          <LogMessage log={record} />
        </span>
      )}
      detail={(record) => (
        <RecordDetail record={record} words={[]} zone={zone} onFilter={onFilter} />
      )}
      {...(onEnd && { onEnd })}
      footer={footer}
    />
  );
}
