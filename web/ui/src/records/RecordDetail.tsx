// All of a record below its row: the message, every field, the exact time.

import type { LogOrSpan } from "../api";
import { DataBlock } from "../components/Data";
import { JourneyLink } from "../components/JourneyLink";
import { RecordFields, type Filter } from "../components/RecordFields";
import { CopyAction, CopyButton } from "../design/Copy";
import { Icon } from "../design/Icon";
import { condition } from "../query/edit";
import { formattedJson } from "../text/json";
import { jsonText, messageOf } from "../text/value";
import { visibleText } from "../text/visible";
import { clockAt, offsetMinutes, parseInstant, type Zone } from "../time/instant";
import { journeyIdOf, withoutRows } from "./message";
import { RecordLinks } from "./RecordLinks";

interface RecordDetailProps {
  record: LogOrSpan;
  words: readonly string[];
  zone: Zone;
  onFilter: Filter;
  /** The page of a record needs no link to itself, and has no list to align with. */
  isOnItsPage?: boolean;
}

export function RecordDetail({ record, words, zone, onFilter, isOnItsPage }: RecordDetailProps) {
  const id = journeyIdOf(record);
  const message = messageOf(record);
  return (
    <div className={`space-y-4 px-4 pt-3 pb-5 ${isOnItsPage ? "" : "sm:pl-11"}`}>
      <div className="flex flex-wrap items-center gap-1.5">
        {id && (
          <JourneyLink id={id} className="button button-primary">
            <Icon name="journey" /> Open journey
          </JourneyLink>
        )}
        {isOnItsPage ? (
          <CopyAction label="Copy link" text={() => location.href} />
        ) : (
          <RecordLinks record={record} />
        )}
        {record.service && (
          <button
            type="button"
            className="button max-w-full"
            onClick={() => onFilter(condition("service", record.service ?? ""))}
          >
            <Icon name="filter" />{" "}
            <span className="truncate">Only {visibleText(record.service)}</span>
          </button>
        )}
        <span className="ml-auto flex items-center text-sm text-muted">
          Copy message <CopyButton text={message} label="Copy message" />
          <span className="ml-2">Copy JSON</span>{" "}
          <CopyButton text={jsonText(withoutRows(record), 2)} label="Copy JSON" />
        </span>
      </div>
      <div className="max-h-96 overflow-y-auto rounded-md border border-line bg-surface px-3 py-2 font-mono text-sm">
        <DataBlock text={formattedJson(message) ?? (message || "(no message)")} words={words} />
        {record.status_message && (
          <p className="mt-1 text-error">
            <DataBlock text={record.status_message} />
          </p>
        )}
      </div>
      <RecordFields record={record} onFilter={onFilter} />
      <ExactTime timestamp={record.timestamp} zone={zone} />
    </div>
  );
}

/** The moment to the nanosecond: in the reader's zone, in UTC, as a number. */
export function ExactTime({ timestamp, zone }: { timestamp: string; zone: Zone }) {
  const instant = parseInstant(timestamp);
  if (!instant) return null;
  const here = clockAt(instant, zone);
  const utc = clockAt(instant, "UTC");
  const nanos = `${instant.seconds}${String(instant.nanos).padStart(9, "0")}`;
  const inUtc = offsetMinutes(instant.seconds * 1000, zone) === 0;
  return (
    <p className="flex flex-wrap gap-x-4 font-mono text-xs text-faint">
      <span>
        {here.date} {here.exact}
        {inUtc ? " UTC" : ""}
      </span>
      {!inUtc && (
        <span>
          {utc.date} {utc.exact} UTC
        </span>
      )}
      <span>unix ns {nanos}</span>
    </p>
  );
}
