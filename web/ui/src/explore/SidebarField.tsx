// A field of the sidebar, which opens to its most frequent values. A click adds a value to those
// that the query allows, or takes it away.

import type { Facet } from "../api";
import { LongName } from "../components/Tags";
import { Icon } from "../design/Icon";
import {
  addCondition,
  condition,
  exclusionsOf,
  removeTerm,
  replaceTerm,
  selectionOf,
  withValues,
} from "../query/edit";
import { useScope } from "../scope/ScopeProvider";
import { clampText, visibleText } from "../text/visible";
import type { ColumnChoice } from "./useColumnChoice";

const VALUES_MAX = 384;
const VALUE_LENGTH_MAX = 500;

interface SidebarFieldProps {
  name: string;
  /** The number of matches that have the field. */
  count: number | undefined;
  isOpen: boolean;
  facet: Facet | undefined;
  limit: number;
  /** Whether the facet has only the values that the reader looks for. */
  isFiltered: boolean;
  /** Whether the counts are those of an earlier search. */
  isStale: boolean;
  isLoading: boolean;
  /** Whether the Tab key enters the fields here. The arrow keys lead to all others. */
  isStop: boolean;
  columns: ColumnChoice | null;
  onToggle: () => void;
  onMore: () => void;
}

export function SidebarField(props: SidebarFieldProps) {
  const { name, count, isOpen, isStale, isStop, columns, onToggle } = props;
  const title = visibleText(name);
  const isColumn = columns?.names.includes(name) ?? false;
  const action = `${isColumn ? "Remove" : "Add"} the column ${title}`;
  return (
    <div role="group" aria-label={title} className={isOpen ? "mb-2" : ""}>
      <div className="sidebar-row">
        <span className={`text-faint ${isOpen ? "rotate-90" : ""}`}>
          <Icon name="chevron" size={11} />
        </span>
        <button
          type="button"
          className={`row-link ${isOpen ? "font-semibold" : ""}`}
          aria-expanded={isOpen}
          tabIndex={isStop ? 0 : -1}
          onClick={onToggle}
        >
          <LongName text={title} />
        </button>
        {count !== undefined && !isStale && !isOpen && (
          <span className="sidebar-count">{count.toLocaleString("en")}</span>
        )}
        {columns && (
          <button
            type="button"
            className="sidebar-action"
            aria-label={action}
            title={action}
            data-on={isColumn}
            onClick={() => columns.toggle(name)}
          >
            <Icon name="columns" size={12} />
          </button>
        )}
      </div>
      {isOpen && <Values {...props} />}
    </div>
  );
}

function Values({ name, facet, limit, isFiltered, isStale, isLoading, onMore }: SidebarFieldProps) {
  const { query } = useScope();
  const { values = [], other = 0, exact = true } = facet ?? {};
  const counts = new Map(values.map(({ value, count }) => [value, count]));
  const total = values.reduce((sum, one) => sum + one.count, other);

  // The values of the query are listed even if they are rare.
  const named = isFiltered
    ? []
    : [...(selectionOf(query, name)?.values ?? []), ...exclusionsOf(query, name).keys()];
  const shown = [...new Set([...values.slice(0, limit).map(({ value }) => value), ...named])];
  if (shown.length === 0)
    return <p className="sidebar-more">{isLoading ? "Loading…" : "No values to list."}</p>;

  const hasMore = other > 0 || values.length > limit;
  const canShowMore = !isFiltered && limit < VALUES_MAX;
  return (
    <>
      <ul>
        {shown.map((value) => {
          const count = isStale ? undefined : counts.get(value);
          return (
            <Value key={value} name={name} value={value}>
              {count !== undefined && (
                <span className="sidebar-count" title={`${((count / total) * 100).toFixed(1)} %`}>
                  {!exact && "≥ "}
                  {count.toLocaleString("en")}
                </span>
              )}
            </Value>
          );
        })}
      </ul>
      {hasMore && canShowMore && (
        <div className="relative">
          <button type="button" className="sidebar-more row-link" tabIndex={-1} onClick={onMore}>
            More values
          </button>
        </div>
      )}
      {hasMore && !canShowMore && <p className="sidebar-more">Type more of a value to find it.</p>}
    </>
  );
}

interface ValueProps {
  name: string;
  value: string;
  children: React.ReactNode;
}

function Value({ name, value, children }: ValueProps) {
  const { query, go } = useScope();
  const selection = selectionOf(query, name);
  const others = selection?.values.filter((one) => one !== value) ?? [];
  const isChosen = selection?.values.includes(value) ?? false;
  const exclusion = exclusionsOf(query, name).get(value);

  const toggle = () => {
    if (exclusion) go({ q: removeTerm(query, exclusion) });
    else go({ q: withValues(query, name, isChosen ? others : [...others, value]) });
  };
  const exclude = () => {
    const excluded = condition(name, value, true);
    if (exclusion) return;
    if (!selection || !isChosen) go({ q: addCondition(query, excluded) });
    else if (others.length > 0) toggle();
    else go({ q: replaceTerm(query, selection.term, excluded) });
  };

  const shown = visibleText(clampText(value, VALUE_LENGTH_MAX)) || "(empty)";
  return (
    <li className="sidebar-row" data-chosen={isChosen} data-excluded={exclusion !== undefined}>
      <span aria-hidden="true" className="sidebar-box">
        {isChosen && <Icon name="check" size={9} />}
        {exclusion && <Icon name="minus" size={9} />}
      </span>
      <button
        type="button"
        className="row-link"
        aria-pressed={isChosen}
        tabIndex={-1}
        title={shown}
        onKeyDown={(event) => event.key === "Delete" && exclude()}
        onClick={toggle}
      >
        <LongName text={shown} />
        {exclusion && <span className="sr-only"> (excluded)</span>}
      </button>
      {children}
      {!exclusion && (
        <button
          type="button"
          className="sidebar-action"
          aria-label={`Exclude ${shown}`}
          title="Exclude (Delete)"
          tabIndex={-1}
          onClick={exclude}
        >
          <Icon name="minus" size={11} />
        </button>
      )}
    </li>
  );
}
