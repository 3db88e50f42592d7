// The headings of a table. A click sorts, and the edge of a heading changes the width of its column.

import {
  useLayoutEffect,
  useRef,
  useState,
  type KeyboardEvent,
  type PointerEvent,
  type ReactNode,
} from "react";
import { COLUMN_PIXELS_MAX, COLUMN_PIXELS_MIN, type Resize } from "./useColumnWidths";

export interface Column<Row> {
  id: string;
  title: string;
  cell: (row: Row) => ReactNode;
  /** A track of the grid: `120px`, `minmax(0, 1fr)`. */
  width: string;
  numeric?: boolean;
  /** With it the heading sorts; null stands last. */
  sortBy?: (row: Row) => string | number | null;
  /** Left out on screens narrower than 1,100 pixels. */
  wideOnly?: boolean;
}

export interface Sorting {
  id: string;
  desc: boolean;
}

interface TableHeadProps<Row> {
  columns: readonly Column<Row>[];
  sorting: Sorting | null;
  onSort: ((sorting: Sorting) => void) | undefined;
  onResize: Resize | undefined;
  hidden: boolean;
  /** Whether the rows begin with a button that unfolds them. */
  toggles: boolean;
}

export function TableHead<Row>(props: TableHeadProps<Row>) {
  const { columns, sorting, onSort, onResize, hidden, toggles } = props;
  return (
    <div role="rowgroup" className={hidden ? "visually-hidden" : "table-head"}>
      <div role="row" className="table-row-head" aria-rowindex={1}>
        {toggles && (
          <div role="columnheader">
            <span className="visually-hidden">Unfold</span>
          </div>
        )}
        {columns.map((column) => {
          const isSorted = sorting?.id === column.id;
          const order = !isSorted ? undefined : sorting.desc ? "descending" : "ascending";
          const desc = isSorted ? !sorting.desc : column.numeric === true;
          return (
            <div key={column.id} role="columnheader" aria-sort={order} className="table-heading">
              <div className="table-cell" data-numeric={column.numeric}>
                {column.sortBy && onSort ? (
                  <button
                    type="button"
                    className="table-sort"
                    data-order={order}
                    onClick={() => onSort({ id: column.id, desc })}
                  >
                    <span className="truncate">{column.title}</span>
                  </button>
                ) : (
                  column.title
                )}
              </div>
              {onResize && column !== columns.at(-1) && (
                <Edge title={column.title} onResize={(pixels) => onResize(column.id, pixels)} />
              )}
            </div>
          );
        })}
      </div>
    </div>
  );
}

const KEY_PIXELS: Record<string, number> = { ArrowLeft: -24, ArrowRight: 24 };

interface EdgeProps {
  title: string;
  onResize: (pixels: number | null) => void;
}

/** It is dragged, or moved by the arrow keys. A double click or Enter restores the width. */
function Edge({ title, onResize }: EdgeProps) {
  const edge = useRef<HTMLDivElement>(null);
  const widthNow = () => edge.current?.parentElement?.offsetWidth ?? 0;
  const [announced, setAnnounced] = useState(COLUMN_PIXELS_MIN);
  // The grid decides the width, so it is known only after each drawing.
  // oxlint-disable-next-line react/exhaustive-deps
  useLayoutEffect(() => {
    if (document.activeElement === edge.current) setAnnounced(widthNow());
  });

  /** Where the pointer would stand if the column had no width. */
  const origin = useRef(0);
  const grab = (event: PointerEvent<HTMLElement>) => {
    origin.current = event.clientX - widthNow();
    event.currentTarget.setPointerCapture(event.pointerId);
  };
  const drag = (event: PointerEvent<HTMLElement>) => {
    if (event.currentTarget.hasPointerCapture(event.pointerId))
      onResize(event.clientX - origin.current);
  };

  const onKeyDown = (event: KeyboardEvent) => {
    const step = KEY_PIXELS[event.key];
    if (event.altKey || (step === undefined && event.key !== "Enter")) return;
    event.preventDefault();
    onResize(step === undefined ? null : widthNow() + step);
  };
  return (
    <div
      ref={edge}
      role="separator"
      aria-orientation="vertical"
      aria-label={`Width of ${title}`}
      aria-valuemin={COLUMN_PIXELS_MIN}
      aria-valuemax={COLUMN_PIXELS_MAX}
      aria-valuenow={announced}
      tabIndex={0}
      className="table-edge"
      onFocus={() => setAnnounced(widthNow())}
      onPointerDown={grab}
      onPointerMove={drag}
      onDoubleClick={() => onResize(null)}
      onKeyDown={onKeyDown}
    />
  );
}
