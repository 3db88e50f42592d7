// The rows of the tail. While it follows, the end is in view; while it is held, nothing moves.

import { useVirtualizer } from "@tanstack/react-virtual";
import { Link } from "@tanstack/react-router";
import { useEffect, useLayoutEffect, useRef, useState } from "react";
import type { Filter } from "../components/RecordFields";
import { copyRows } from "../design/copyRows";
import { Icon } from "../design/Icon";
import { moveFocus } from "../design/moveFocus";
import { useNarrow } from "../design/useMedia";
import { RecordDetail } from "../records/RecordDetail";
import { RecordLine } from "../records/RecordLine";
import { useScope } from "../scope/ScopeProvider";
import { counted } from "../text/counted";
import { lineOf, rowOf } from "../records/message";
import { TimeCell } from "../time/TimeCell";
import type { LiveItem } from "./buffer";
import { colorOf } from "./highlights";
import { useReading, type SetReading } from "./useReading";
import type { Tail } from "./useTail";

interface LiveListProps {
  tail: Tail;
  /** The query that is followed. */
  q: string;
  words: readonly string[];
  highlights: readonly string[];
  held: boolean;
  open: ReadonlySet<string>;
  setOpen: (open: ReadonlySet<string>) => void;
  setReading: SetReading;
  /** The marker that is being named. */
  naming: string | null;
  onNamed: () => void;
  onFilter: Filter;
  follow: () => void;
}

const RECORD_LINE_PIXELS = 25;

export function LiveList(props: LiveListProps) {
  const { tail, held, open, setOpen, setReading, follow } = props;
  const { items } = tail;
  const scroller = useRef<HTMLDivElement>(null);
  const handlers = useReading(scroller, setReading);
  const narrow = useNarrow();
  const virtual = useVirtualizer({
    count: items.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => (narrow ? 52 : RECORD_LINE_PIXELS),
    getItemKey: (index) => items[index]?.key ?? index,
    overscan: 12,
  });
  const height = virtual.getTotalSize();
  // The virtualizer's own scrolling would go on for some frames after the list is held.
  useLayoutEffect(() => {
    if (!held && scroller.current) scroller.current.scrollTop = height;
  }, [held, items, height]);
  const below = useBelow(items.length, held);
  const toggle = (key: string) => {
    const next = new Set(open);
    if (!next.delete(key)) next.add(key);
    setOpen(next);
  };
  return (
    <div className="relative flex min-h-0 flex-1">
      <div ref={scroller} className="live-list" onCopy={copyRows} {...handlers}>
        {/* oxlint-disable-next-line jsx-a11y/no-noninteractive-element-interactions */}
        <ol
          aria-label="Live records"
          className="relative"
          style={{ height }}
          onKeyDown={(event) => moveFocus(event, ".table-toggle")}
        >
          {virtual.getVirtualItems().map((row) => {
            const item = items[row.index];
            if (!item) return null;
            return (
              <li
                key={row.key}
                ref={virtual.measureElement}
                data-index={row.index}
                className="absolute inset-x-0 top-0"
                style={{ transform: `translateY(${row.start}px)` }}
              >
                <Item
                  {...props}
                  item={item}
                  next={items[row.index + 1]}
                  isLast={row.index === items.length - 1}
                  isOpen={open.has(item.key)}
                  onToggle={() => toggle(item.key)}
                />
              </li>
            );
          })}
        </ol>
      </div>
      {held && below > 0 && (
        <button type="button" className="button button-primary live-below" onClick={follow}>
          {below.toLocaleString("en")} new <Icon name="down" size={12} />
        </button>
      )}
    </div>
  );
}

/** How many items came since the list is held. */
function useBelow(count: number, held: boolean): number {
  const [from, setFrom] = useState(count);
  useEffect(() => {
    if (!held) setFrom(count);
  }, [held, count]);
  return Math.max(0, count - from);
}

interface ItemProps extends LiveListProps {
  item: LiveItem;
  next: LiveItem | undefined;
  isLast: boolean;
  isOpen: boolean;
  onToggle: () => void;
}

function Item({
  item,
  next,
  isLast,
  isOpen,
  onToggle,
  tail,
  q,
  naming,
  onNamed,
  words,
  highlights,
  onFilter,
}: ItemProps) {
  const { zone } = useScope();
  if (item.type === "marker") {
    return (
      <Marker
        time={item.time}
        label={item.label}
        naming={naming === item.key}
        onName={(label) => {
          tail.rename(item.key, label);
          onNamed();
        }}
      />
    );
  }
  if (item.type === "gap")
    return (
      <Gap
        q={q}
        skipped={item.skipped}
        from={item.after}
        to={next?.type === "record" ? next.record.timestamp : undefined}
      />
    );
  return (
    <>
      <RecordLine
        record={item.record}
        words={highlights}
        color={colorOf(`${lineOf(rowOf(item.record))} ${item.record.service}`, highlights)}
        // The arrow keys lead from the newest record to the others.
        isStop={isLast || isOpen}
        isOpen={isOpen}
        onToggle={onToggle}
      />
      {isOpen && (
        <div className="table-detail border-b border-line">
          <RecordDetail record={item.record} words={words} zone={zone} onFilter={onFilter} />
        </div>
      )}
    </>
  );
}

function Marker({
  time,
  label,
  naming,
  onName,
}: {
  time: string;
  label: string;
  naming: boolean;
  onName: (label: string) => void;
}) {
  const { zone } = useScope();
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    if (naming) input.current?.focus();
  }, [naming]);
  return (
    <div className="live-marker">
      <Icon name="marker" size={12} />
      {naming ? (
        <input
          ref={input}
          className="field h-6"
          aria-label="Name of the marker"
          placeholder="pressed Buy"
          onKeyDown={(event) => {
            if (event.key === "Enter" || event.key === "Escape") onName(event.currentTarget.value);
          }}
          onBlur={(event) => onName(event.currentTarget.value)}
        />
      ) : (
        <b className="font-semibold">{label || "Marker"}</b>
      )}
      <TimeCell time={time} zone={zone} />
    </div>
  );
}

function Gap({
  q,
  skipped,
  from,
  to,
}: {
  q: string;
  skipped: number;
  from: string | undefined;
  to: string | undefined;
}) {
  return (
    <div className="live-gap">
      {skipped > 0
        ? `${counted(skipped, "record")} skipped to keep up.`
        : "Some earlier records were not searched."}{" "}
      {from && (
        <Link
          to="/explore"
          search={{ ...(q && { q }), from, ...(to && { to }), view: "records", order: "asc" }}
          className="link"
        >
          Show them
        </Link>
      )}
    </div>
  );
}
