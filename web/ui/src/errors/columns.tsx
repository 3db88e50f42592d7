// The row of an error group, on a wide screen and on a phone.

import type { ErrorGroup } from "../api";
import { DataLine } from "../components/Data";
import { ServiceName } from "../components/Tags";
import type { Column } from "../design/DataTable";
import { Spark } from "../design/Spark";
import { counted } from "../text/counted";
import type { Zone } from "../time/instant";
import { TimeCell, timeColumnWidth } from "../time/TimeCell";
import { foldedText, type LeadingGroup } from "./folding";

const REQUESTS: Column<LeadingGroup> = {
  id: "requests",
  title: "Requests",
  width: "80px",
  numeric: true,
  sortBy: (group) => group.requests,
  cell: (group) => <span className="font-medium">{group.requests.toLocaleString("en")}</span>,
};

const VERSION: Column<LeadingGroup> = {
  id: "version",
  title: "First version",
  width: "96px",
  wideOnly: true,
  cell: (group) => <DataLine text={group.first_version ?? "–"} className="text-muted" />,
};

/** As wide as the longest name with its dot. The head has a smaller font, so `ch` would differ. */
function serviceWidth(groups: readonly ErrorGroup[]): string {
  const characters = Math.max(0, ...groups.map((group) => group.service.length));
  return `clamp(72px, ${20 + 7.5 * characters}px, 16%)`;
}

export function groupColumns(
  groups: readonly LeadingGroup[],
  zone: Zone,
  trendMax: number,
): Column<LeadingGroup>[] {
  const time = (id: string, title: string, of: (group: ErrorGroup) => string) => ({
    id,
    title,
    width: timeColumnWidth(groups.map(of), zone),
    numeric: true,
    sortBy: of,
    cell: (group: ErrorGroup) => <TimeCell time={of(group)} zone={zone} />,
  });
  return [
    {
      id: "error",
      title: "Error",
      width: "minmax(0, 1fr)",
      cell: (group) => <Summary group={group} />,
    },
    {
      id: "service",
      title: "Service",
      width: serviceWidth(groups),
      sortBy: (group) => group.service,
      cell: (group) => <ServiceName name={group.service} className="max-w-full" />,
    },
    ...(groups.some((group) => group.requests > 0) ? [REQUESTS] : []),
    {
      id: "count",
      title: "Records",
      width: "72px",
      numeric: true,
      sortBy: (group) => group.count,
      cell: (group) => group.count.toLocaleString("en"),
    },
    {
      id: "trend",
      title: "Trend",
      width: "96px",
      cell: (group) => <Spark values={group.trend} max={trendMax} tone="error" />,
    },
    ...(groups.some((group) => group.first_version) ? [VERSION] : []),
    time("first", "First seen", (group) => group.first_seen),
    time("last", "Last seen", (group) => group.last_seen),
  ];
}

/** Shows what a group is, and how much is folded below it. */
export function Summary({ group }: { group: ErrorGroup | LeadingGroup }) {
  const folded = "folded" in group ? group.folded : [];
  return (
    <div className="py-1.5">
      <p className="flex items-center gap-2">
        {group.is_new && <span className="badge">New</span>}
        <span className="truncate">
          {group.type && !group.title.endsWith(`: ${group.type}`) && (
            <DataLine text={group.type} className="mr-2 font-semibold" />
          )}
          <DataLine text={group.title || (group.type ? "" : "(no message)")} />
        </span>
      </p>
      {group.location && (
        <p className="truncate font-mono text-xs text-faint">
          <DataLine text={group.location} />
        </p>
      )}
      {folded.length > 0 && <p className="truncate text-xs text-muted">{foldedText(folded)}</p>}
    </div>
  );
}

export function NarrowGroup(props: { group: LeadingGroup; zone: Zone; trendMax: number }) {
  const { group, zone, trendMax } = props;
  return (
    <div className="text-sm">
      <Summary group={group} />
      <p className="text-xs tabular-nums">
        {group.requests > 0 && `${counted(group.requests, "request")} · `}
        {counted(group.count, "record")}
      </p>
      <p className="flex items-center gap-3 text-xs text-muted tabular-nums">
        <ServiceName name={group.service} className="flex-1" />
        <Spark values={group.trend} max={trendMax} tone="error" className="h-4 w-14 shrink-0" />
        <TimeCell time={group.last_seen} zone={zone} />
      </p>
    </div>
  );
}
