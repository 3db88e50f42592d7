// One row for each request: what it was, how long it took, who took part, why it failed.

import { useMemo } from "react";
import type { JourneyKind, JourneysSort, JourneySummary } from "../api";
import { DataLine } from "../components/Data";
import { JourneyLink } from "../components/JourneyLink";
import { CompletenessNote, PartialMark, ServiceName } from "../components/Tags";
import { DataTable, type Column } from "../design/DataTable";
import { LoadingRows } from "../design/Loading";
import { Meter } from "../design/Meter";
import { loadNextPage, NextPage } from "../design/NextPage";
import { Failure } from "../design/Notice";
import { Notes } from "../query/Notes";
import { fieldColumn, FieldPairs } from "../records/fieldColumn";
import { Message } from "../records/RecordMessage";
import { useScope } from "../scope/ScopeProvider";
import { useServiceColor } from "../services/ServiceColors";
import { counted } from "../text/counted";
import { visibleText } from "../text/visible";
import { errorText } from "../journey/summary";
import { formatDuration } from "../time/duration";
import { TimeCell, timeColumnWidth } from "../time/TimeCell";
import { EarlierResults } from "../query/EarlierResults";
import { JourneyPeek } from "./JourneyPeek";
import { OtherJourneys } from "./OtherJourneys";
import { Suggestions } from "./Suggestions";
import type { FoundJourneys } from "./useJourneys";
import { WithoutIds } from "./WithoutIds";

interface JourneysViewProps {
  found: FoundJourneys;
  kind: JourneyKind;
  /** The fields that are columns. */
  fields: readonly string[];
  sort: JourneysSort;
  onSort: (sort: JourneysSort) => void;
  placeKey: string;
}

export function JourneysView({
  found: query,
  kind,
  fields,
  sort,
  onSort,
  placeKey,
}: JourneysViewProps) {
  const pages = query.data?.pages;
  const rows = useMemo(() => pages?.flatMap((page) => page.journeys) ?? [], [pages]);
  const columns = useColumns(rows, fields);
  if (query.error && rows.length === 0)
    return (
      <div className="p-4">
        <Failure error={query.error} retry={() => void query.refetch()} />
      </div>
    );
  if (query.isPending) return <LoadingRows />;
  const completeness = pages?.[0]?.completeness;
  return (
    <div className="flex min-w-0 flex-1 flex-col" aria-busy={query.isPlaceholderData}>
      <EarlierResults isShown={query.isPlaceholderData} />
      <Notes remarks={pages?.[0]?.remarks} />
      <OtherJourneys kind={kind} found={query} />
      <WithoutIds />
      <DataTable
        label="Journeys"
        columns={columns}
        rows={rows}
        rowKey={(row) => row.id}
        placeKey={placeKey}
        sorting={sort === "slowest" ? { id: "duration", desc: true } : { id: "start", desc: true }}
        onSort={({ id }) => onSort(id === "duration" ? "slowest" : "newest")}
        sortedByServer
        resizable
        detail={(row) => <JourneyPeek id={row.id} />}
        narrow={(row) => <NarrowRow row={row} fields={fields} />}
        onEnd={() => loadNextPage(query)}
        footer={
          <div className="inline-flex flex-wrap items-center justify-center gap-x-3">
            {query.hasNextPage ? (
              <NextPage paging={query} />
            ) : (
              `${counted(rows.length, kind === "requests" ? "request" : "journey")} · End of results`
            )}
            {completeness && (completeness.reasons?.length ?? 0) > 0 && (
              <CompletenessNote completeness={completeness} />
            )}
          </div>
        }
      />
      <Suggestions isAnswered={!query.isFetching && rows.length > 0} shown={pages?.[0]?.remarks} />
    </div>
  );
}

function useColumns(
  rows: readonly JourneySummary[],
  fields: readonly string[],
): readonly Column<JourneySummary>[] {
  const { zone } = useScope();
  const width = timeColumnWidth([rows[0]?.start, rows.at(-1)?.start], zone);
  return useMemo(() => {
    const longest = Math.max(1, ...rows.map((row) => row.duration_ns));
    return [
      {
        id: "start",
        title: "Start",
        width,
        sortBy: (row) => row.start,
        cell: (row) => <TimeCell time={row.start} zone={zone} />,
      },
      {
        id: "request",
        title: "Request",
        width: "minmax(180px, 2fr)",
        cell: (row) => <RequestCell row={row} />,
      },
      ...fields.map(requestFieldColumn),
      {
        id: "duration",
        title: "Duration",
        width: "168px",
        numeric: true,
        sortBy: (row) => row.duration_ns,
        cell: (row) => (
          <span className="flex items-center gap-2">
            <Meter
              share={row.duration_ns / longest}
              tone={row.errors > 0 ? "error" : "accent"}
              className="h-1.5 flex-1"
            />
            <span className="w-16">{formatDuration(row.duration_ns)}</span>
          </span>
        ),
      },
      {
        id: "services",
        title: "Services",
        width: "112px",
        wideOnly: true,
        cell: (row) => <ServiceDots services={row.services} />,
      },
      {
        id: "why",
        title: "First error",
        width: rows.some((row) => row.errors > 0) ? "minmax(96px, 1.6fr)" : "72px",
        cell: (row) => <FirstError row={row} />,
      },
    ];
  }, [rows, fields, zone, width]);
}

/** A status code has three digits, and leaves its room to the request and its match. */
function requestFieldColumn(name: string): Column<JourneySummary> {
  return { ...fieldColumn(name), ...(name === "status" && { width: "64px" }) };
}

/** Returns the service and the label of the root. A request of logs has a title instead. */
function rootOf(row: JourneySummary): { service: string; name: string } {
  return { service: row.root_service, name: row.title ?? row.root_label };
}

function RequestCell({ row }: { row: JourneySummary }) {
  const { service, name } = rootOf(row);
  // The match has a line of its own, because a long title would leave it no room.
  return (
    <div className={row.matched ? "pt-1 pb-0.5" : undefined}>
      <span className="flex min-w-0 items-center gap-2">
        <JourneyLink id={row.id} className="row-link min-w-0 truncate font-medium">
          <DataLine text={name || service || "Journey"} />
        </JourneyLink>
        {row.partial && <PartialMark />}
        {service && (
          <ServiceName name={service} className="max-w-[40%] shrink-0 text-xs text-muted" />
        )}
      </span>
      {row.matched && <Message record={row.matched} />}
    </div>
  );
}

const DOTS_MAX = 6;

function ServiceDots({ services }: { services: readonly string[] }) {
  const serviceColor = useServiceColor();
  return (
    <span className="flex items-center gap-1" title={services.map(visibleText).join(", ")}>
      {services.slice(0, DOTS_MAX).map((name) => (
        <span
          key={name}
          aria-hidden="true"
          className="size-2 rounded-[2.5px]"
          style={{ background: serviceColor(name) }}
        />
      ))}
      <span className="ml-1 text-xs text-muted tabular-nums">{services.length}</span>
    </span>
  );
}

function FirstError({ row }: { row: JourneySummary }) {
  if (row.errors === 0) return null;
  if (!row.first_error)
    return (
      <span className="text-error">
        {row.errors} {row.errors === 1 ? "error" : "errors"}
      </span>
    );
  const text = errorText(row.first_error);
  return (
    <span className="flex min-w-0 items-center gap-2">
      <span className="truncate text-error" title={visibleText(text)}>
        <DataLine text={text} />
      </span>
      <ServiceName
        name={row.first_error.service}
        className="max-w-[40%] shrink-0 text-xs text-muted"
      />
    </span>
  );
}

function NarrowRow({ row, fields }: { row: JourneySummary; fields: readonly string[] }) {
  const { zone } = useScope();
  const { service, name } = rootOf(row);
  return (
    <div className="space-y-0.5">
      <div className="flex items-baseline gap-2">
        <JourneyLink id={row.id} className="row-link min-w-0 flex-1 truncate font-medium">
          <DataLine text={name || service || "Journey"} />
        </JourneyLink>
        {row.partial && <PartialMark />}
        <span className="text-sm tabular-nums">{formatDuration(row.duration_ns)}</span>
      </div>
      <div className="flex gap-2 text-xs text-muted">
        <TimeCell time={row.start} zone={zone} />
        <span className="min-w-0 flex-1 truncate">
          <FirstError row={row} />
        </span>
      </div>
      {row.matched && <Message record={row.matched} />}
      <FieldPairs row={row} names={fields} />
    </div>
  );
}
