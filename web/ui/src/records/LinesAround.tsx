// The lines before and after a record, oldest first. The record is marked, and in view at first.

import { useLayoutEffect, useRef, useState, type ReactNode } from "react";
import type { ContextAnswer, LogOrSpan } from "../api";
import type { Filter } from "../components/Field";
import { copyRows } from "../design/copyRows";
import { moveFocus } from "../design/moveFocus";
import { Failure } from "../design/Notice";
import { useScope } from "../scope/ScopeProvider";
import { RecordDetail } from "./RecordDetail";
import { RecordLine } from "./RecordLine";
import type { Around } from "./useAround";

interface LinesAroundProps {
  around: Around;
  /** The page whose record is marked. */
  middle: ContextAnswer;
  wrap: boolean;
  onFilter: Filter;
}

export function LinesAround({ around, middle, wrap, onFilter }: LinesAroundProps) {
  const pages = around.data?.pages ?? [];
  const lines = pages.flatMap((page) => [
    ...page.before,
    ...(page === middle ? [page.record] : []),
    ...page.after,
  ]);
  const scroller = useSteadyScroll(lines.indexOf(middle.record));
  const [stop, setStop] = useState(middle.record.record_id);
  const load = (more: () => unknown) => () => void (around.isFetching || more());
  return (
    <div
      ref={scroller}
      className="relative min-h-0 flex-1 overflow-x-hidden overflow-y-auto [overflow-anchor:none]"
      aria-busy={around.isFetching}
      onCopy={copyRows}
    >
      <End failure={around.isFetchPreviousPageError ? around.error : null}>
        {around.hasPreviousPage ? (
          <button type="button" className="button" onClick={load(around.fetchPreviousPage)}>
            Load earlier lines
          </button>
        ) : (
          "No earlier lines"
        )}
      </End>
      {/* oxlint-disable-next-line jsx-a11y/no-noninteractive-element-interactions */}
      <ol aria-label="Lines around" onKeyDown={(event) => moveFocus(event, ".table-toggle")}>
        {lines.map((record) => (
          <Line
            key={record.record_id}
            record={record}
            isCurrent={record === middle.record}
            isStop={record.record_id === stop}
            wrap={wrap}
            onFocus={() => setStop(record.record_id)}
            onFilter={onFilter}
          />
        ))}
      </ol>
      <End failure={around.isFetchNextPageError ? around.error : null}>
        {!pages.at(-1)?.more_after && "No later lines so far"}
        <button type="button" className="button" onClick={load(around.fetchNextPage)}>
          {pages.at(-1)?.more_after ? "Load later lines" : "Look again"}
        </button>
      </End>
    </div>
  );
}

/** Puts the marked line in the middle, and keeps the view still when lines are added above. */
function useSteadyScroll(linesAbove: number) {
  const scroller = useRef<HTMLDivElement>(null);
  const known = useRef<number | null>(null);
  useLayoutEffect(() => {
    const list = scroller.current;
    const added = linesAbove - (known.current ?? 0);
    const lines = list?.querySelectorAll<HTMLElement>(":scope > ol > li");
    const [first, line] = [lines?.[0], lines?.[added]];
    if (!list || !first || !line) return;
    if (known.current === null) list.scrollTop = line.offsetTop - list.clientHeight / 2;
    else list.scrollTop += line.offsetTop - first.offsetTop;
    known.current = linesAbove;
  }, [linesAbove]);
  return scroller;
}

function End({ failure, children }: { failure: Error | null; children: ReactNode }) {
  return (
    <div className="flex min-h-12 flex-wrap items-center justify-center gap-3 px-4 text-sm text-muted">
      {children}
      {failure && <Failure error={failure} />}
    </div>
  );
}

interface LineProps {
  record: LogOrSpan;
  isCurrent: boolean;
  isStop: boolean;
  wrap: boolean;
  onFocus: () => void;
  onFilter: Filter;
}

function Line({ onFilter, ...line }: LineProps) {
  const { zone } = useScope();
  const [isOpen, setOpen] = useState(false);
  return (
    <li>
      <RecordLine {...line} isOpen={isOpen} onToggle={() => setOpen(!isOpen)} />
      {isOpen && (
        <div className="table-detail border-b border-line">
          <RecordDetail record={line.record} words={[]} zone={zone} onFilter={onFilter} />
        </div>
      )}
    </li>
  );
}
