// Every field of a record, in sections: what happened first and at full width, then where.

import type { ReactNode } from "react";
import type { Attributes, LogOrSpan, SpanEvent } from "../api";
import { condition } from "../query/edit";
import { visibleText } from "../text/visible";
import { jsonText, sortedEntries, valueText } from "../text/value";
import { TimeCell } from "../time/TimeCell";
import { useZone } from "../time/useZone";
import { CopyButton } from "../design/Copy";
import { AttributeField } from "./AttributeField";
import { DataBlock, DataLine } from "./Data";
import { Field, type Filter } from "./Field";
import { JourneyLink } from "./JourneyLink";
import { keysBySection } from "./unfolding";
import { Notice } from "../design/Notice";

export type { Filter };

interface RecordFieldsProps {
  record: LogOrSpan;
  onFilter: Filter;
}

export function RecordFields({ record, onFilter }: RecordFieldsProps) {
  const { attributes } = record;
  const { error, statement, modelCall, others } = keysBySection(attributes);
  const own = { record, attributes, onFilter };
  return (
    <div className="@container space-y-4">
      <AttributeSection title="Error" names={error} {...own} />
      <Events title="Exceptions" events={record.events?.filter(isException)} />
      <AttributeSection title="Statement" names={statement} {...own} />
      <AttributeSection title="Model call" names={modelCall} {...own} />
      <AttributeSection title="Attributes" names={others} {...own} />
      <Dropped record={record} />
      <Events title="Events" events={record.events?.filter((event) => !isException(event))} />
      <div className="grid items-start gap-4 @4xl:grid-cols-2">
        <div className="space-y-4 empty:hidden">
          <Identity record={record} onFilter={onFilter} />
        </div>
        <div className="space-y-4">
          <AttributeSection
            record={record}
            title="Resource"
            attributes={{ "service.name": record.service, ...record.resource }}
            prefix="resource."
            onFilter={onFilter}
          />
          <AttributeSection
            record={record}
            title="Scope"
            attributes={record.scope}
            prefix={null}
            onFilter={onFilter}
          />
        </div>
      </div>
      <More record={record} onFilter={onFilter} />
    </div>
  );
}

/** The names and ids of a record, and the traces that it links to. */
function Identity({ record, onFilter }: RecordFieldsProps) {
  const ids = idEntries(record);
  return (
    <>
      {record.kind === "span" && <Operation record={record} onFilter={onFilter} />}
      {ids.length > 0 && (
        <Section title="IDs">
          {ids.map(([name, field, id]) => (
            <Field
              record={record}
              key={name + id}
              name={name}
              value={id}
              query={field}
              keys={name.startsWith("parent") ? [] : [`${field}_id`]}
              onFilter={onFilter}
            >
              <JourneyLink id={id}>{visibleText(id)}</JourneyLink>
            </Field>
          ))}
        </Section>
      )}
      {(record.links?.length ?? 0) > 0 && (
        <Section title="Links">
          {record.links?.map((link) => (
            <Field
              record={record}
              key={`${link.trace_id}${link.span_id}`}
              name="linked trace"
              value={link.trace_id ?? ""}
              onFilter={onFilter}
            >
              <JourneyLink id={link.trace_id ?? ""}>{link.trace_id}</JourneyLink>
            </Field>
          ))}
        </Section>
      )}
    </>
  );
}

/** Shows the name of a span, and its label and target as buttons that search for them. */
function Operation({ record, onFilter }: RecordFieldsProps) {
  const name = record.name ?? "";
  const derived = Object.entries({ label: record.label ?? name, target: record.target ?? "" });
  return (
    <Section title="Span">
      <Field record={record} name="name" value={name} query="name" onFilter={onFilter} />
      {derived
        .filter(([, value]) => value !== "")
        .map(([key, value]) => (
          <Field
            record={record}
            key={key}
            name={key}
            value={value}
            query={`needle.${key}`}
            onFilter={onFilter}
          >
            <button
              type="button"
              className="text-left text-accent hover:underline"
              title={`Search for this ${key}`}
              onClick={() => onFilter(condition(`needle.${key}`, value))}
            >
              <DataLine text={value} />
            </button>
          </Field>
        ))}
    </Section>
  );
}

/** What the sender left out is said, not hidden. */
function Dropped({ record }: { record: LogOrSpan }) {
  const counts: [number | undefined, string][] = [
    [record.dropped_attributes_count, "attributes"],
    [record.dropped_events_count, "events"],
    [record.dropped_links_count, "links"],
  ];
  const said = counts
    .filter(([count]) => (count ?? 0) > 0)
    .map(([count, what]) => `${count} ${what}`);
  return said.length === 0 ? null : (
    <Notice tone="warn">The sender dropped {said.join(", ")}.</Notice>
  );
}

/** Fields that few records have. */
function More({ record, onFilter }: RecordFieldsProps) {
  const fields: [string, string | undefined][] = [
    ["line", record.app_line],
    ["event name", record.event_name],
    ["trace state", record.trace_state],
    ["observed", record.observed_timestamp],
    ["time as sent", record.original_time],
  ];
  const present = fields.filter(
    (field): field is [string, string] => field[1] !== undefined && field[1] !== "",
  );
  if (present.length === 0) return null;
  return (
    <Section title="More">
      {present.map(([name, value]) => (
        <Field
          record={record}
          key={name}
          name={name}
          value={value}
          isWide={name === "line"}
          onFilter={onFilter}
        />
      ))}
    </Section>
  );
}

function idEntries(record: LogOrSpan): [name: string, field: string, id: string][] {
  const entries: [string, string, string][] = (record.request_ids ?? []).map((id) => [
    "request id",
    "request",
    id,
  ]);
  if (record.trace_id) entries.push(["trace id", "trace", record.trace_id]);
  if (record.span_id) entries.push(["span id", "span", record.span_id]);
  if (record.parent_span_id) entries.push(["parent span id", "span", record.parent_span_id]);
  return entries;
}

export function Section({ title, children }: { title: string; children: ReactNode }) {
  return (
    <section>
      <h3 className="mb-1 text-xs font-semibold text-faint">{title}</h3>
      <dl className="divide-y divide-line rounded-md border border-line bg-surface">{children}</dl>
    </section>
  );
}

interface AttributeSectionProps extends RecordFieldsProps {
  title: string;
  attributes: Attributes;
  /** The attributes that the section shows. The default is all, sorted. */
  names?: readonly string[];
  prefix?: string | null;
}

function AttributeSection({ title, names, prefix = "", ...shared }: AttributeSectionProps) {
  const shown = names ?? Object.keys(shared.attributes).sort();
  if (shown.length === 0) return null;
  return (
    <Section title={title}>
      {shown.map((name) => (
        <AttributeField key={name} name={name} prefix={prefix} {...shared} />
      ))}
    </Section>
  );
}

const isException = (event: SpanEvent) => event.name === "exception";

function Events({ title, events }: { title: string; events: SpanEvent[] | undefined }) {
  if (!events?.length) return null;
  return (
    <Section title={title}>
      {events.map((event, i) => (
        <EventFields key={`${event.timestamp}${event.name}${String(i)}`} event={event} />
      ))}
    </Section>
  );
}

function EventFields({ event }: { event: SpanEvent }) {
  const zone = useZone();
  return (
    <div className="px-2.5 py-1.5">
      <dt className="data flex gap-2 font-mono text-sm">
        <span className="font-semibold">{visibleText(event.name ?? "event")}</span>
        <TimeCell time={event.timestamp} zone={zone} exact />
      </dt>
      <dd className="mt-1 space-y-1">
        {sortedEntries(event.attributes).map(([key, value]) => (
          <div key={key} className="font-mono text-sm">
            <div className="data text-muted">{visibleText(key)}</div>
            <DataBlock text={valueText(value)} className="block pl-3" />
          </div>
        ))}
      </dd>
    </div>
  );
}

export function RawRecord({ value }: { value: unknown }) {
  const text = jsonText(value, 2);
  return (
    <div className="relative rounded-md border border-line bg-surface p-3 font-mono text-sm">
      <div className="absolute top-1 right-1">
        <CopyButton text={text} label="Copy JSON" />
      </div>
      <DataBlock text={text} />
    </div>
  );
}
