// A table of any length: sorting by its headings, rows that unfold in place, keys to move, and the
// place where one left it. Only the rows on the screen are elements.

import {
  createSortedRowModel,
  rowSortingFeature,
  sortFn_basic,
  tableFeatures,
  useTable,
  type SortingState,
} from "@tanstack/react-table";
import { defaultRangeExtractor, useVirtualizer } from "@tanstack/react-virtual";
import { useEffect, useLayoutEffect, useMemo, useRef, type ReactNode } from "react";
import { useRowHeight } from "../theme/density";
import { copyRows } from "./copyRows";
import { usePlace } from "./place";
import { TableHead, type Column, type Sorting } from "./TableHead";
import { useColumnWidths } from "./useColumnWidths";
import { useMedia, useNarrow } from "./useMedia";
import { keysBeingRead, useHeldRows, useScrollAnchor } from "./useSteadyRows";
import { useRowFocus } from "./useRowFocus";

export type { Column, Sorting };

interface DataTableProps<Row> {
  label: string;
  columns: readonly Column<Row>[];
  rows: readonly Row[];
  rowKey: (row: Row) => string;
  /** Under this key the table is as it was left. */
  placeKey: string;
  sorting?: Sorting | null;
  onSort?: (sorting: Sorting) => void;
  /** The rows come in their order. */
  sortedByServer?: boolean;
  /** Whether the reader can change the widths of the columns before the last. */
  resizable?: boolean;
  /** What a row shows when it is unfolded. */
  detail?: (row: Row) => ReactNode;
  /** Rows have no link of their own: a click unfolds them. */
  unfoldsOnClick?: boolean;
  /** A row on a phone. */
  narrow?: (row: Row) => ReactNode;
  onEnd?: () => void;
  footer?: ReactNode;
}

const features = tableFeatures({
  rowSortingFeature,
  sortedRowModel: createSortedRowModel(),
  sortFns: { basic: sortFn_basic },
});
const OVERSCAN = 10;
const ROWS_BEFORE_END = 10;
const TOGGLE_WIDTH = "20px";

export function DataTable<Row extends object>(props: DataTableProps<Row>) {
  const scroller = useRef<HTMLDivElement>(null);
  // Another order is another list.
  const placeKey = `${props.placeKey} ${JSON.stringify(props.sorting ?? null)}`;
  const { rows, rowKey, isHeld, release } = useHeldRows({
    ...props,
    placeKey,
    needed: () => (props.detail ? keysBeingRead(scroller.current) : []),
  });
  const showLatest = () => {
    scroller.current?.scrollTo({ top: 0 });
    release();
  };
  return (
    <>
      {isHeld && (
        <button type="button" className="table-held" onClick={showLatest}>
          The list holds still while you read it. <u>Show the latest results</u>
        </button>
      )}
      <Table
        {...props}
        {...(isHeld && { onEnd: () => {}, footer: null })}
        rows={rows}
        rowKey={rowKey}
        placeKey={placeKey}
        scroller={scroller}
      />
    </>
  );
}

function Table<Row extends object>(
  props: DataTableProps<Row> & { scroller: React.RefObject<HTMLDivElement | null> },
) {
  const { label, rows, rowKey, placeKey, sorting = null, detail, narrow, onEnd, footer } = props;
  const isNarrow = useNarrow();
  const isWide = useMedia("(min-width: 1100px)");
  const columns = useMemo(
    () => props.columns.filter((column) => isWide || !column.wideOnly),
    [props.columns, isWide],
  );
  const table = useTable({
    features,
    data: rows as Row[],
    getRowId: rowKey,
    columns: useMemo(
      () =>
        columns.map((column) => ({
          id: column.id,
          accessorFn: (row: Row) => column.sortBy?.(row) ?? undefined,
          sortFn: "basic" as const,
          sortUndefined: "last" as const,
        })),
      [columns],
    ),
    state: { sorting: (sorting ? [sorting] : []) as SortingState },
    manualSorting: props.sortedByServer === true,
  });
  const sorted = table.getRowModel().rows;
  const { scroller } = props;
  const ids = sorted.map((row) => row.id);
  const { place, change, toggle } = usePlace(label, placeKey);
  const rowHeight = useRowHeight();
  const virtual = useVirtualizer({
    count: sorted.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => (isNarrow && narrow ? 60 : rowHeight),
    getItemKey: (index) => sorted[index]?.id ?? index,
    initialOffset: place.offset,
    overscan: OVERSCAN,
    // The row with the focus stays an element, wherever a refresh moves it.
    rangeExtractor: (range) =>
      [...new Set([...defaultRangeExtractor(range), ids.indexOf(place.active ?? "")])]
        .filter((index) => index >= 0)
        .sort((a, b) => a - b),
  });
  const items = virtual.getVirtualItems();
  // Only another list moves the view. Within one, the offset follows the view.
  useLayoutEffect(() => {
    if (scroller.current) scroller.current.scrollTop = place.offset;
    // oxlint-disable-next-line react/exhaustive-deps
  }, [placeKey]);
  useScrollAnchor(virtual, ids, placeKey);
  const last = virtual.range ? virtual.range.endIndex + OVERSCAN : -1;
  useEffect(() => {
    if (onEnd && last >= sorted.length - ROWS_BEFORE_END) onEnd();
  }, [last, sorted.length, onEnd]);
  const onKeyDown = useRowFocus({
    scroller,
    ids,
    place,
    show: (index, id) => {
      change({ active: id });
      virtual.scrollToIndex(index, { align: "auto" });
    },
    toggle: detail ? toggle : undefined,
  });

  const { trackOf, resize } = useColumnWidths(label);
  const tracks = [...(detail ? [TOGGLE_WIDTH] : []), ...columns.map(trackOf)].join(" ");
  const showsNarrow = isNarrow && narrow !== undefined;
  return (
    // The controls of the rows have the focus, not the table.
    // oxlint-disable-next-line jsx-a11y/no-noninteractive-element-interactions
    <div
      ref={scroller}
      role="table"
      aria-label={label}
      aria-rowcount={sorted.length + (footer ? 2 : 1)}
      className="data-table"
      style={{ "--tracks": tracks } as React.CSSProperties}
      onScroll={(event) => change({ offset: event.currentTarget.scrollTop })}
      onKeyDown={onKeyDown}
      onCopy={copyRows}
    >
      <TableHead
        columns={columns}
        sorting={sorting}
        onSort={props.onSort}
        onResize={props.resizable && !showsNarrow ? resize : undefined}
        hidden={showsNarrow}
        toggles={detail !== undefined}
      />
      <div role="rowgroup" className="relative" style={{ height: virtual.getTotalSize() }}>
        {items.map((item) => {
          const row = sorted[item.index];
          if (!row) return null;
          const open = place.open.has(row.id);
          return (
            <div
              key={item.key}
              ref={virtual.measureElement}
              data-index={item.index}
              data-key={row.id}
              className="table-item"
              style={{ transform: `translateY(${item.start}px)` }}
            >
              {/* The button inside is the way of the keyboard; the whole row is that of the mouse. */}
              {/* oxlint-disable-next-line jsx-a11y/click-events-have-key-events */}
              <div
                role="row"
                aria-rowindex={item.index + 2}
                className={showsNarrow ? "table-row-narrow" : "table-row"}
                data-active={place.active === row.id || undefined}
                data-clickable={props.unfoldsOnClick}
                onClick={() => {
                  // Selecting text is not unfolding.
                  if (props.unfoldsOnClick && getSelection()?.isCollapsed !== false) toggle(row.id);
                }}
                onFocus={() => place.active !== row.id && change({ active: row.id })}
              >
                {detail && (!showsNarrow || props.unfoldsOnClick) && (
                  <Toggle open={open} onToggle={() => toggle(row.id)} />
                )}
                {showsNarrow ? (
                  <div role="cell" className="min-w-0 flex-1">
                    {narrow(row.original)}
                  </div>
                ) : (
                  <>
                    {columns.map((column) => (
                      <div
                        key={column.id}
                        role="cell"
                        className="table-cell"
                        data-numeric={column.numeric}
                      >
                        {column.cell(row.original)}
                      </div>
                    ))}
                  </>
                )}
              </div>
              {open && detail && (
                <div role="row">
                  <div role="cell" className="table-detail">
                    {detail(row.original)}
                  </div>
                </div>
              )}
            </div>
          );
        })}
      </div>
      {footer && (
        <div role="row" aria-rowindex={sorted.length + 2}>
          <div role="cell" className="px-4 py-3 text-center text-sm text-faint">
            {footer}
          </div>
        </div>
      )}
    </div>
  );
}

function Toggle({ open, onToggle }: { open: boolean; onToggle: () => void }) {
  return (
    <div role="cell" className="z-1">
      <button
        type="button"
        className="table-toggle"
        aria-expanded={open}
        aria-label={open ? "Fold" : "Unfold"}
        onClick={(event) => {
          event.stopPropagation();
          onToggle();
        }}
      />
    </div>
  );
}
