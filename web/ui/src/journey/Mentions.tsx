// Lists the records that mention an id of a journey and are not in its tree.

import { Link } from "@tanstack/react-router";
import type { JourneyHead } from "../api";
import { DataLine } from "../components/Data";
import type { Filter } from "../components/RecordFields";
import { ServiceName } from "../components/Tags";
import { levelOf } from "../level";
import { counted } from "../text/counted";
import { keyOfMention } from "./mention";
import type { JourneyModel } from "./model";
import { OneLog } from "./NodeLogs";

/** The server searches so long before and after a journey. */
const MARGIN_MS = 600_000;

interface MentionsProps {
  head: JourneyHead;
  model: JourneyModel;
  onFilter: Filter;
}

export function Mentions({ head, model, onFilter }: MentionsProps) {
  if (!head.mentions) return null;
  const { records, has_more: hasMore, partial, query } = head.mentions;
  const errors = records.filter((log) => ["error", "fatal"].includes(levelOf(log))).length;
  const noun = records.some((record) => record.kind === "span") ? "record" : "log";
  const amount = `${hasMore ? "more than " : ""}${counted(records.length, noun)}`;
  const ids = [...head.request_ids, ...head.trace_ids];
  const from = new Date(Date.parse(head.start) - MARGIN_MS).toISOString();
  const to = new Date(Date.parse(head.end) + MARGIN_MS).toISOString();
  return (
    <details className="flex-none px-4 pb-1.5 text-sm">
      <summary className="cursor-pointer text-muted">
        {records.length > 0
          ? `Its id is also mentioned in ${amount}`
          : "No other message mentions its id"}
        {errors > 0 && <span className="font-medium text-error">, {counted(errors, "error")}</span>}
        {partial && ". Attributes were not searched in time"}
      </summary>
      <ol className="my-1 max-h-60 divide-y divide-line overflow-auto rounded-md border border-line bg-surface">
        {records.map((log) => (
          <OneLog
            key={String(log.record_id)}
            model={model}
            log={log}
            correctedBy={0}
            onFilter={onFilter}
          >
            <ServiceName name={log.service} />
            <MentionKey name={keyOfMention(log, ids)} />
          </OneLog>
        ))}
      </ol>
      <Link to="/explore" search={{ q: query, from, to, view: "records" }} className="link">
        Search for all of them
      </Link>
    </details>
  );
}

function MentionKey({ name }: { name: string | null }) {
  return (
    <span className="truncate">
      the id is in{" "}
      {name === null ? "the message" : <DataLine text={name} className="font-mono text-text" />}
    </span>
  );
}
