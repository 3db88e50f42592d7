// The text of one row: a span, a log, or a group of alike spans. Few elements, since there are many
// rows.

import { LevelWord } from "../components/Tags";
import { TargetNote } from "../components/TargetNote";
import { Icon } from "../design/Icon";
import { levelOf } from "../level";
import { LogMessage } from "./LogMessage";
import { useServiceColor } from "../services/ServiceColors";
import { counted } from "../text/counted";
import { visibleText } from "../text/visible";
import { formatDuration } from "../time/duration";
import type { AlikeGroup } from "./alike";
import { gapText } from "./marks";
import {
  errorsIn,
  FLAG_CRITICAL,
  FLAG_ERROR,
  FLAG_INFERRED,
  FLAG_MISSING,
  labelOf,
  serviceOf,
  targetOf,
  type JourneyModel,
} from "./model";
import type { RowContext } from "./rowContext";
import { groupOfRow, nodeOfRow } from "./rows";

interface WaterfallRowProps {
  row: number;
  index: number;
  context: RowContext;
  selected: boolean;
  dimmed: boolean;
  collapsible: boolean;
  /** Bars have no room for their durations. */
  narrow: boolean;
}

const INDENT_PX = 14;
/** Deeper levels are indented no further; the number says how deep. */
const INDENT_LEVELS_MAX = 14;

export function WaterfallRow({
  row,
  index,
  context,
  selected,
  dimmed,
  collapsible,
  narrow,
}: WaterfallRowProps) {
  const { model } = context;
  const depth = (context.depths[nodeOfRow(model, row)] ?? 0) + (row < 0 ? 1 : 0);
  const group = groupOfRow(row);
  const isOpen = group === null ? context.collapsed[row] !== 1 : context.openGroups.has(group);
  const look = `${row < 0 ? " is-log" : ""}${context.found.has(row) ? " is-found" : ""}${dimmed ? " is-dimmed" : ""}`;
  const indent = Math.min(depth, INDENT_LEVELS_MAX) * INDENT_PX + 4;
  return (
    // The tree as a whole has the keyboard (aria-activedescendant).
    // oxlint-disable-next-line jsx-a11y/click-events-have-key-events
    <div
      id={`row${row}`}
      role="row"
      aria-level={depth + 1}
      aria-rowindex={index + 1}
      aria-selected={selected}
      aria-expanded={collapsible ? isOpen : undefined}
      className={`wf-row${look}`}
      onClick={() => (group === null ? context.onSelect(row) : context.onToggle(row))}
      onDoubleClick={() => collapsible && group === null && context.onToggle(row)}
    >
      <div
        role="gridcell"
        className="wf-name"
        style={{ "--indent": `${indent}px` } as React.CSSProperties}
      >
        {collapsible ? (
          <button
            type="button"
            tabIndex={-1}
            className="wf-twisty"
            aria-label={isOpen ? "Fold" : "Unfold"}
            onClick={(event) => {
              event.stopPropagation();
              context.onToggle(row);
            }}
          />
        ) : (
          <span className="wf-twisty-none" />
        )}
        {depth > INDENT_LEVELS_MAX && <span className="mr-1 text-xs text-faint">{depth}</span>}
        <Words row={row} context={context} isOpen={isOpen} />
        {narrow && row >= 0 && group === null && (
          <span className="wf-duration">{formatDuration(model.duration[row] ?? 0)}</span>
        )}
      </div>
    </div>
  );
}

function Words({ row, context, isOpen }: { row: number; context: RowContext; isOpen: boolean }) {
  const { model } = context;
  const group = groupOfRow(row);
  if (row < 0) return <LogWords model={model} log={~row} />;
  if (group !== null) return <GroupWords model={model} group={context.groups.get(group)} />;
  if ((model.flags[row] ?? 0) & FLAG_MISSING) return <MissingWords id={model.ids[row] ?? ""} />;
  return <NodeWords node={row} context={context} isOpen={isOpen} />;
}

function Dot({ service, inferred }: { service: string; inferred: boolean }) {
  const color = useServiceColor()(service);
  return (
    <i
      aria-hidden="true"
      className="wf-dot"
      style={inferred ? { borderColor: color } : { background: color, borderColor: color }}
    />
  );
}

function NodeWords({
  node,
  context,
  isOpen,
}: {
  node: number;
  context: RowContext;
  isOpen: boolean;
}) {
  const { model } = context;
  const flags = model.flags[node] ?? 0;
  const logsOnly = (flags & FLAG_INFERRED) !== 0;
  const inferred = model.inferred.get(node);
  const undecided = (inferred?.candidates?.length ?? 0) > 0;
  const hidden = isOpen ? 0 : (model.subtreeEnd[node] ?? 0) - node - 1;
  const below = isOpen ? 0 : errorsIn(model, node) - (flags & FLAG_ERROR);
  const gaps = context.gaps.get(node);
  const service = serviceOf(model, node);
  return (
    <>
      <Dot service={service} inferred={logsOnly} />
      <bdi className="wf-service">{visibleText(service) || "(no service)"}</bdi>
      {inferred && (
        <span
          className={undecided ? "text-warn" : "text-thread"}
          title={visibleText(inferred.reason)}
        >
          {undecided ? "?" : "~"}
          <span className="visually-hidden">inferred</span>
        </span>
      )}
      <bdi className="wf-operation">
        {logsOnly ? "logs only" : visibleText(labelOf(model, node))}
      </bdi>
      <TargetNote target={targetOf(model, node)} className="flex-1" />
      {hidden > 0 && <span className="wf-count">+{hidden.toLocaleString("en")}</span>}
      {model.nodes === null && (model.logsTotal[node] ?? 0) > 0 && (
        <span className="wf-count">{counted(model.logsTotal[node] ?? 0, "log")}</span>
      )}
      {gaps && <span className="visually-hidden">{gaps.map(gapText).join(", ")}</span>}
      {(flags & FLAG_CRITICAL) !== 0 && <span className="visually-hidden">critical path</span>}
      {below > 0 && <span className="wf-errors">{below} ✗</span>}
      {(flags & FLAG_ERROR) !== 0 && (
        <span className="wf-errors">
          <Icon name="error" size={13} />
          <span className="visually-hidden">error</span>
        </span>
      )}
    </>
  );
}

/** "48 × parse chunk · total 12.8 s · max 355 ms" */
export function groupText(
  model: JourneyModel,
  { members, totalNanos, slowest, kind }: AlikeGroup,
): string {
  const count = members.length.toLocaleString("en");
  if (kind === "middleware") return `${count} × middleware`;
  if (kind === "duplicates") return `${count} × duplicate by a second instrumentation`;
  const name = visibleText(labelOf(model, members[0] ?? 0)) || "(no name)";
  return `${count} × ${name} · total ${formatDuration(totalNanos)} · max ${formatDuration(model.duration[slowest] ?? 0)}`;
}

function GroupWords({ model, group }: { model: JourneyModel; group: AlikeGroup | undefined }) {
  if (!group) return null;
  return (
    <>
      <Dot service={serviceOf(model, group.first)} inferred={false} />
      <bdi className="wf-operation wf-group">{groupText(model, group)}</bdi>
      {group.kind === "alike" && (
        <TargetNote target={targetOf(model, group.first)} className="flex-1" />
      )}
      {group.failed > 0 && <span className="wf-errors">{group.failed.toLocaleString("en")} ✗</span>}
    </>
  );
}

function MissingWords({ id }: { id: string }) {
  return (
    <span
      className="flex min-w-0 items-center gap-2 text-warn"
      title="Spans below name this span as their parent, but it was never received."
    >
      <Icon name="broken" size={12} />
      <span className="rounded border border-dashed border-warn px-1.5 leading-4">
        missing parent
      </span>
      <span className="truncate font-mono text-xs text-faint">
        {visibleText(id.replace(/^missing[-:]/, ""))}
      </span>
    </span>
  );
}

function LogWords({ model, log }: { model: JourneyModel; log: number }) {
  const record = model.logs[log];
  if (!record) return null;
  const level = levelOf(record);
  const isOthers =
    record.service !== undefined && record.service !== serviceOf(model, model.logNode[log] ?? 0);
  return (
    <>
      <LevelWord level={level} />
      {isOthers && <bdi className="wf-service text-xs">{visibleText(record.service ?? "")}</bdi>}
      <span className="wf-message">
        <LogMessage log={record} />
      </span>
    </>
  );
}
